import { generateKeyPair } from "node:crypto";
import { promisify } from "node:util";
import { type Command, Option } from "commander";
import { MS_PER_DAY } from "../../src/base/units.ts";
import { type Right, ROLES, type Role } from "../../src/model/access/person.ts";
import type { AccessView } from "../../src/model/answers/access-view.ts";
import { USE_STEP_MS } from "../../src/model/state/access-entries.ts";
import { contextFile } from "../access/context-file.ts";
import { type AccessLogFlags, printAccessLog } from "../access/log.ts";
import { changeEach } from "../changes.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { humanDuration } from "../format/human.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";
import { checkKeyOutput } from "../keys/key-place.ts";

interface AddFlags {
  readonly role: Role;
  readonly project: string;
  readonly subprojects?: boolean;
  readonly address: string;
}

function rightText({ role, project }: Right): string {
  return project === "" ? role : `${role} in ${project}`;
}

/** The private key is made here and is only in the file. */
async function add(context: CliContext, name: string, flags: AddFlags): Promise<void> {
  if (context.stdoutIsTty) {
    const text = `the output contains a private key: redirect it with > ~/${name}.tar`;
    throw new CliError(text, EXIT_USAGE);
  }
  checkKeyOutput(context);
  const { publicKey, privateKey } = await promisify(generateKeyPair)("ec", {
    namedCurve: "prime256v1",
  });
  const grant = await context.client().own("POST /swarmd/v1/access", {
    body: {
      Name: name,
      Role: flags.role,
      Project: flags.project,
      ...(flags.subprojects && { Subprojects: true }),
      Address: flags.address,
      PublicKey: publicKey.export({ type: "spki", format: "pem" }).toString(),
    },
  });
  const keyPem = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  const contextName = flags.project || "cluster";
  const rights = [...new Set(grant.rights.map(rightText))].join(", ");
  const description = `swarmd cluster, for ${name}`;
  const file = await contextFile(contextName, description, grant, keyPem);
  await new Promise<void>((resolve, reject) => {
    context.streams.stdout.write(file, error => (error ? reject(error) : resolve()));
  });
  const until = new Date(grant.expiresAtMs).toISOString().slice(0, 10);
  const first = `docker context import ${contextName} FILE`;
  // `import` refuses a name that exists, and `rm` switches to the machine's own Engine.
  const replace = `docker context rm -f ${contextName} && ${first} && docker context use ${contextName}`;
  context.warn(
    `${name} has access until ${until}: ${rights}. Anyone with the file has this access: send it ` +
      `securely.\nOn the other machine: ${first}\nTo replace an earlier key there: ${replace}`,
  );
}

function usedText(nowMs: number, usedAtMs: number): string {
  if (usedAtMs === 0) return "never";
  const agoMs = nowMs - usedAtMs;
  return agoMs < USE_STEP_MS ? "in the last hour" : `${humanDuration(agoMs)} ago`;
}

const columns = (nowMs: number): readonly Column<AccessView>[] => [
  { name: "Name", title: "NAME", of: key => key.name },
  { name: "Role", title: "ROLE", of: key => key.role },
  { name: "Project", title: "PROJECT", of: key => key.project },
  {
    name: "Expires",
    title: "EXPIRES",
    of: ({ expiresAtMs }) =>
      expiresAtMs <= nowMs ? "expired" : `in ${Math.ceil((expiresAtMs - nowMs) / MS_PER_DAY)} days`,
  },
  {
    name: "LastUsed",
    title: "LAST USED",
    of: ({ usedAtMs }) => usedText(nowMs, usedAtMs),
  },
];

async function list(context: CliContext, flags: ListFlags): Promise<void> {
  const keys = await context.client().own("GET /swarmd/v1/access");
  printList(context, keys, columns(context.nowMs()), flags, ({ name }) => name);
}

/** `access`: people and programs that use the cluster from other machines. */
export function addAccessCommands(program: Command, context: CliContext): void {
  const group = program.command("access").description("Manage remote users and their roles");
  group
    .command("add")
    .description("Give a user access, and write the file for `docker context import`")
    .argument("<name>")
    .addOption(new Option("--role <role>", "role of the user").choices(ROLES).makeOptionMandatory())
    .option(
      "--project <project>",
      "limit the role to this project or stack (default: the whole cluster)",
      "",
    )
    .option("--subprojects", "include the projects whose names begin with PROJECT_")
    .option("--address <host>", "HOST or HOST:PORT of the managers for this user", "")
    .action((name: string, flags: AddFlags) => add(context, name, flags));
  group
    .command("ls")
    .description("List users, their roles, and when their keys expire")
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("--json", "one JSON object per line")
    .option("-q, --quiet", "only display names")
    .action((flags: ListFlags) => list(context, flags));
  group
    .command("rm")
    .description("Revoke a user's access, and close open connections")
    .argument("<person...>")
    .action((names: string[]) =>
      changeEach(context, names, async name => {
        await context.client().own("DELETE /swarmd/v1/access/{name}", { params: { name } });
        context.out(`${name}\n`);
      }),
    );
  group
    .command("log")
    .description(
      "Show the audit log: changes, shells, reads of logs and secrets, and denied requests",
    )
    .option("--project <project>", "only objects of this project")
    .option("--person <person>", "only requests of this user")
    .option(
      "--since <time>",
      "show requests since timestamp or relative, e.g. 2h (default: the last 30 days)",
    )
    .option("--json", "one JSON object per line")
    .action((flags: AccessLogFlags) => printAccessLog(context, flags));
}
