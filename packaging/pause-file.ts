/**
 * While this file exists on a host, `swarmd upgrade` keeps its daemon stopped. It is a drop-in of the
 * unit, and its name sorts after those of users.
 */
export const PAUSE_FILE = "/run/systemd/system/swarmd.service.d/zz-upgrade.conf";
