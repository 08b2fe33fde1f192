import { SwarmError } from "../../base/errors.ts";
import { ROLES, type Role } from "../../model/access/person.ts";
import { BOOL, STRING, struct } from "../../model/api/shape.ts";
import { type ApiRoute, operationRoute } from "../route.ts";

function roleOf(text: string): Role {
  const role = ROLES.find(known => known === text);
  if (role !== undefined) return role;
  throw new SwarmError("invalid_argument", `invalid role '${text}': use ${ROLES.join(", ")}`);
}

/** Routes of swarmd that manage remote users. */
export const ACCESS_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/access",
    operation: "access.list",
    help: "Returns the keys of users, with their roles.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/access",
    operation: "access.add",
    status: 201,
    body: struct("person", {
      Name: STRING,
      Role: STRING,
      Project: STRING,
      Subprojects: BOOL,
      Address: STRING,
      PublicKey: STRING,
    }),
    args: ({
      body: {
        Name = "",
        Role = "",
        Project = "",
        Subprojects = false,
        Address = "",
        PublicKey = "",
      },
    }) => ({
      name: Name,
      role: roleOf(Role),
      project: Project,
      subprojects: Subprojects,
      address: Address,
      publicKeyPem: PublicKey,
    }),
    help:
      "Gives a user access: `Name`, `Role`, `PublicKey` (P-256, PEM), and optionally `Project`, " +
      "`Subprojects` and the `Address` of the managers. Returns the certificate.",
  }),
  operationRoute({
    method: "DELETE",
    pattern: "/swarmd/v1/access/{name}",
    operation: "access.remove",
    status: 204,
    help: "Revokes a user's access, and closes open connections.",
  }),
] as const satisfies readonly ApiRoute[];
