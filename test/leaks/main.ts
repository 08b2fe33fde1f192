import { findLeaks } from "./build.ts";

/** `npm run leaks -- [--count N] [ACTIVITY…]` (docs/testing.md). */
process.exitCode = (await findLeaks(process.argv.slice(2), { live: true })).code;
