/** The parameters of `POST /images/create`. Without a tag, the Engine would pull all tags. */
export function pullQuery(image: string): Readonly<Record<string, string>> {
  if (image.includes("@")) return { fromImage: image };
  const lastPart = image.slice(image.lastIndexOf("/") + 1);
  const colon = lastPart.indexOf(":");
  if (colon < 0) return { fromImage: image, tag: "latest" };
  const tag = lastPart.slice(colon + 1);
  return { fromImage: image.slice(0, image.length - tag.length - 1), tag };
}

/** Whether the image is named by its digest, so that it cannot change. */
export function isPinned(image: string): boolean {
  return image.includes("@");
}
