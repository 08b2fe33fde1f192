import { type Asked, powersIn, powersOfFork } from "../../../control/access/powers.ts";
import { sees, shownText } from "../../../control/access/sight.ts";
import type { Subject } from "../../../control/access/subjects.ts";
import { ofService } from "../../../control/access/subjects.ts";
import type { Ref } from "../../../control/views.ts";
import type { MoveOffer, VolumeDetails } from "../../../model/answers/slot-views.ts";
import { forkOwning } from "../../../model/forks/seal-check.ts";
import { COPY_PREFIXES, isDirectory, readDirectory } from "../../../model/volumes/directories.ts";
import { groupOf, usersOf } from "../../../model/volumes/users.ts";

/** Who may see and change volumes. A *subject* is a name that a user's access key must cover. */

/** The subjects of a volume: the services that mount it or last did so, or else the volume's own name. */
export function ofVolume({ view }: Asked, { name }: { readonly name: string }): readonly Subject[] {
  // Whoever can read or change a directory of a host, or a copy of one, has a host privilege.
  if (isDirectory(name)) {
    const { stack, path } = readDirectory(name);
    return [{ noun: "volume", ref: name, name: stack, powers: [`mount of ${path}`] }];
  }
  if (COPY_PREFIXES.some(prefix => name.startsWith(prefix)))
    return [{ noun: "volume", ref: name, name, powers: ["a copy of other data"] }];
  const powers = powersOfFork(forkOwning(view, name));
  if (powers.length > 0) return [{ noun: "volume", ref: name, name, powers }];
  const users = usersOf(view, name).map(({ service: { spec } }) => {
    return { noun: "volume", ref: name, name: spec.Name, powers: powersIn(view, spec) };
  });
  if (users.length > 0) return users;
  const owners = view
    .volumesNamed(name)
    .map(({ serviceName }) => serviceName)
    .filter(Boolean);
  return (owners.length > 0 ? owners : [name]).map(owner => ({
    noun: "volume",
    ref: name,
    name: owner,
  }));
}

/** The subjects of a move: the services of the volume and of all volumes that move together with it. */
export function ofVolumeGroup(asked: Asked, args: { readonly name: string }): readonly Subject[] {
  const { names } = groupOf(asked.view, [args.name], () => true);
  return names
    .flatMap(name => ofVolume(asked, { name }))
    .map(subject => ({ ...subject, ref: args.name }));
}

export function shownVolumes(
  asked: Asked,
  volumes: readonly VolumeDetails[],
): readonly VolumeDetails[] {
  return volumes
    .filter(({ service, name }) => sees(asked, service || name))
    .map(volume => ({ ...volume, users: volume.users.filter(user => sees(asked, user)) }));
}

export function shownMoves<Move extends MoveOffer & { readonly message: string }>(
  asked: Asked,
  moves: readonly Move[],
): readonly Move[] {
  const isSeen = (name: string): boolean =>
    ofVolume(asked, { name }).every(subject => sees(asked, subject.name));
  return moves
    .filter(({ volumes }) => volumes.every(isSeen))
    .map(move => ({ ...move, message: shownText(asked, move.message) }));
}

/** The service of a replica that is given as `SERVICE.SLOT`. */
export const ofReplica = (asked: Asked, { ref }: Ref): readonly Subject[] => {
  return ofService(asked, { ref: ref.replace(/\.\d+$/, "") });
};
