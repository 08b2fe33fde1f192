/** How the program in the containers speaks. */
export const HOST_PROTOCOLS = ["http", "https", "h2c"] as const;
export type HostProtocol = (typeof HOST_PROTOCOLS)[number];
