export const MS_PER_S = 1_000;
export const MS_PER_MINUTE = 60 * MS_PER_S;
export const MS_PER_HOUR = 60 * MS_PER_MINUTE;
export const MS_PER_DAY = 24 * MS_PER_HOUR;

export const US_PER_MS = 1_000;
export const US_PER_S = US_PER_MS * MS_PER_S;

/** Durations in Docker's API are nanoseconds. */
export const NS_PER_US = 1_000;
export const NS_PER_MS = NS_PER_US * US_PER_MS;
export const NS_PER_S = NS_PER_MS * MS_PER_S;
export const NS_PER_HOUR = NS_PER_MS * MS_PER_HOUR;

/** For nanoseconds since 1970, which a number cannot hold exactly. */
export const BIG_NS_PER_MS = BigInt(NS_PER_MS);
export const BIG_NS_PER_S = BigInt(NS_PER_S);

export const KIB = 1_024;
export const MIB = KIB * KIB;
export const GIB = KIB * MIB;
export const TIB = KIB * GIB;
export const MB = 1_000_000;

export const NANO_CPUS_PER_CPU = 1_000_000_000;

/** The highest port of TCP and UDP. */
export const PORT_MAX = 65_535;
