/**
 * Commands that an agent advises, as they are typed here. Whoever named the agent to ask by --api would otherwise type
 * them at another one, perhaps of another cluster.
 */
import { shellWord } from '../../base/shell-word.js'

/** Commands that ask no agent, or are typed where their files are. */
const APART =
  /^(agent|local|plan|contract|access|simulate|replay|version|token|completion|settings|cluster (code|recover)|key (new|check)|snapshot (list|status))\b/
/** Commands that ask an agent already, or only print a text, or run another program. */
const NAMED = /^-|(^| )(help|--(api|help|version|))( |$)/
const COMMAND = /`murmur ([^`]+)`/g

/**
 * @param api as it was given to this command, if it was
 * @param elsewhere sentences that stay as they are: see `elsewhereIn`
 */
export function typedHere(
  text: string,
  api: string | undefined,
  [kept, ...others]: readonly string[] = [],
): string {
  if (api === undefined) return text
  if (kept !== undefined)
    return text
      .split(kept)
      .map((part) => typedHere(part, api, others))
      .join(kept)
  return text.replace(COMMAND, (whole, command: string) =>
    APART.test(command) || NAMED.test(command)
      ? whole
      : `\`murmur ${command} --api ${shellWord(api)}\``,
  )
}

/** The same for lines that are made of an answer, before they are wrapped or cut. */
export function allTypedHere(
  lines: readonly string[],
  api: string | undefined,
  answer: unknown,
): string[] {
  const elsewhere = api === undefined ? [] : elsewhereIn(answer)
  return lines.map((line) => typedHere(line, api, elsewhere))
}

/** Steps whose commands may be typed here: the others name commands for the hosts of other nodes. */
const HERE: ReadonlySet<unknown> = new Set(['run', 'mend', 'wait'])

/** The sentences of all steps in an answer that are taken on other hosts. */
export function elsewhereIn(answer: unknown): readonly string[] {
  if (typeof answer !== 'object' || answer === null) return []
  const fields = new Map<string, unknown>(Object.entries(answer))
  const says = fields.get('says')
  if (typeof says !== 'string') return [...fields.values()].flatMap(elsewhereIn)
  return HERE.has(fields.get('do')) && !fields.has('on') ? [] : [says]
}

/** The value of --api in a call; of several the last one counts. */
export function apiIn(args: readonly string[]): string | undefined {
  const own = args.slice(0, args.includes('--') ? args.indexOf('--') : undefined)
  const at = own.findLastIndex((word) => /^--api(=|$)/.test(word))
  return own[at] === '--api' ? own[at + 1] : own[at]?.slice('--api='.length)
}
