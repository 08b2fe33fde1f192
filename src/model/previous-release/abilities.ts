/**
 * COMPAT(0.8): what the daemons of 0.8 need from those of 0.9 during a rolling upgrade. That release has
 * no versions. It asks for each thing that a peer can do by name, and refuses placements and writes
 * without it. This folder goes with release 0.10.
 */

/** The flags that a node of 0.8 sends in its description, each with the value `true`. */
const ABILITIES = [
  "findsVolumes",
  "checks",
  "companions",
  "takesImages",
  "contentDigests",
  "compose",
  "siteRules",
  "keepsLogs",
  "backsUp",
  "marksVolumes",
  "listsFiles",
  "exportsBackups",
  "keepsStandbys",
  "joinsBackups",
  "probesLinks",
  "checksSites",
  "stampsDisk",
  "reportsPorts",
  "keepsContainers",
  "takesSignals",
  "runsHooks",
  "joinsTasks",
];

/** What a node adds to its description, so that a leader of 0.8 gives it every kind of work. */
export const PREVIOUS_ABILITIES: object = Object.fromEntries(ABILITIES.map(flag => [flag, true]));

/** The flags in a node's report. They are stored, because the next leader may be one of 0.8. */
export function previousAbilitiesIn(report: Readonly<Record<string, unknown>>): object {
  return Object.fromEntries(
    ABILITIES.filter(flag => report[flag] === true).map(flag => [flag, true]),
  );
}

/** Whether a description without a version is from 0.8, which was the first to send this flag. */
export function isFromPreviousRelease(description: object): boolean {
  return "joinsTasks" in description;
}

/** Whether a node that returns late is so old that its edge would serve a protected site to everybody. */
export function ignoresSiteRules(description: { readonly version?: string }): boolean {
  return description.version === undefined && !("siteRules" in description);
}
