import { hostName, routePath } from "./options/host-names.ts";

/** Reads rules of Traefik's HTTP routers, such as ``Host(`a.example`) && PathPrefix(`/api`)``. */

/** Requests to this name, below this path. Null: any. */
interface Match {
  readonly host: string | null;
  readonly path: string | null;
}

interface Target {
  readonly host: string;
  /** As in `HostRoute`. */
  readonly path: string;
}

const RULE_LENGTH_MAX = 2_000;
/** Limit of the names and paths of one rule. */
const MATCHES_MAX = 64;
/** A sign, a text in one of three kinds of quotes, or a word. */
const TOKEN = /\s*(?:(&&|\|\||[(),!])|`([^`]*)`|"([^"\\]*)"|'([^'\\]*)'|([A-Za-z]+))/y;

/** Returns names with paths, or the reason why swarmd cannot serve the rule. */
export function readRule(text: string): readonly Target[] | string {
  if (text === "") return "it has no rule";
  if (text.length > RULE_LENGTH_MAX) return "its rule is too long";
  const tokens = tokensOf(text);
  if (tokens === null) return "its rule cannot be parsed";
  try {
    const matches = new RuleReader(tokens).read();
    const targets = matches.flatMap(({ host, path }) => (host ? { host, path: path ?? "" } : []));
    return targets.length === matches.length ? targets : "its rule has no Host";
  } catch (error) {
    if (error instanceof UnsupportedRule) return error.message;
    throw error;
  }
}

class UnsupportedRule extends Error {}

interface Token {
  readonly kind: "sign" | "text" | "word" | "end";
  readonly value: string;
}

function tokensOf(text: string): readonly Token[] | null {
  const tokens: Token[] = [];
  const pattern = new RegExp(TOKEN);
  const rest = text.trimEnd();
  while (pattern.lastIndex < rest.length) {
    const match = pattern.exec(rest);
    if (match === null) return null;
    const [, sign, backQuoted, doubleQuoted, singleQuoted, word] = match;
    if (sign !== undefined) tokens.push({ kind: "sign", value: sign });
    else if (word !== undefined) tokens.push({ kind: "word", value: word });
    else tokens.push({ kind: "text", value: backQuoted ?? doubleQuoted ?? singleQuoted ?? "" });
  }
  return tokens;
}

/**
 * A recursive-descent parser. Each method returns a list of matches, of which any one satisfies its part of
 * the rule. So `(Host(a) || Host(b)) && PathPrefix(/p)` becomes the two matches `a/p` and `b/p`.
 */
class RuleReader {
  readonly #tokens: readonly Token[];
  #next = 0;

  constructor(tokens: readonly Token[]) {
    this.#tokens = tokens;
  }

  read(): readonly Match[] {
    const matches = this.#or();
    if (this.#peek().kind !== "end") throw new UnsupportedRule("its rule cannot be parsed");
    return matches;
  }

  #or(): readonly Match[] {
    const matches = [...this.#and()];
    while (this.#accept("||")) matches.push(...this.#and());
    return limited(matches);
  }

  #and(): readonly Match[] {
    let matches = this.#operand();
    while (this.#accept("&&")) {
      const others = this.#operand();
      matches = limited(matches.flatMap(match => others.map(other => both(match, other))));
    }
    return matches;
  }

  #operand(): readonly Match[] {
    if (this.#accept("(")) {
      const matches = this.#or();
      this.#expect(")");
      return matches;
    }
    const { kind, value } = this.#take();
    if (kind === "end") throw new UnsupportedRule("its rule cannot be parsed");
    if (kind !== "word")
      throw new UnsupportedRule(`swarmd does not support '${value}' in its rule`);
    this.#expect("(");
    const texts: string[] = [];
    do texts.push(this.#take().value);
    while (this.#accept(","));
    this.#expect(")");
    return texts.map(text => matcher(value, text));
  }

  #peek(): Token {
    return this.#tokens[this.#next] ?? { kind: "end", value: "" };
  }

  #take(): Token {
    const token = this.#peek();
    this.#next += 1;
    return token;
  }

  #accept(sign: string): boolean {
    const { kind, value } = this.#peek();
    if (kind !== "sign" || value !== sign) return false;
    this.#next += 1;
    return true;
  }

  #expect(sign: string): void {
    if (!this.#accept(sign)) throw new UnsupportedRule("its rule cannot be parsed");
  }
}

function limited(matches: readonly Match[]): readonly Match[] {
  if (matches.length <= MATCHES_MAX) return matches;
  throw new UnsupportedRule(`its rule has more than ${MATCHES_MAX} names and paths`);
}

function matcher(name: string, text: string): Match {
  switch (name.toLowerCase()) {
    case "host": {
      const host = hostName(text);
      if (host === null) throw new UnsupportedRule(`'${text}' is not a valid host name`);
      return { host, path: null };
    }
    case "pathprefix": {
      const path = routePath(text);
      if (path === null) throw new UnsupportedRule(`swarmd cannot serve the path '${text}'`);
      return { host: null, path };
    }
    default:
      throw new UnsupportedRule(`swarmd does not support ${name} in its rule`);
  }
}

/** Combines the two sides of `&&`. */
function both(a: Match, b: Match): Match {
  if ((a.host && b.host) || (a.path && b.path)) {
    throw new UnsupportedRule("its rule asks for two names or two paths at once");
  }
  return { host: a.host ?? b.host, path: a.path || b.path };
}
