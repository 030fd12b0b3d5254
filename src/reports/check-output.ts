/**
 * Tells the output of a health check, which may hold a password, from the reasons that an agent
 * words itself. Both are gossiped in one field, so a text that is not listed here counts as output.
 */

/** Stands for an output that the caller may not see. */
export const WITHHELD = '(withheld)'

const AGENT_TEXTS = [
  /|up|starting|failing|draining|down/,
  /not checked yet|no passing check result yet|flapping; waiting until it is stable/,
  /nothing is listening( on TCP port \d+)?/,
  /listening only on (IPv6|[\da-f.:]+( and [\da-f.:]+)*), not on (its advertised address|[\d.]+)/,
  /connect E[A-Z]+ [\da-f.:]+/,
  /((connection )?timed out after|no heartbeat for) [\d.]+ s/,
  /exit code \d+/,
]
const AGENT_TEXT = new RegExp(`^(${AGENT_TEXTS.map(({ source }) => source).join('|')})$`)

export function isCheckOutput(text: string): boolean {
  return !AGENT_TEXT.test(text)
}

/** The `words` of a draining service are the reason for its maintenance. */
export function hasCheckOutput({ state, words }: { state: string; words: string }): boolean {
  return state !== 'draining' && isCheckOutput(words)
}
