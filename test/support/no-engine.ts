/** For managers that have no Docker Engine beside them. */
export const NO_ENGINE = {
  docker(): never {
    throw new Error("there is no Engine");
  },
};
