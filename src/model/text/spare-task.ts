/** The `Message` of a running task in Docker's API while the other version has the traffic (`isSpare`). */
export const SPARE_MESSAGE = "gets no traffic: the other version of the release serves";
