/**
 * Tells the output of a health check, which may hold a password, from the reasons that an agent
 * words itself. Both are gossiped in one field, so a text without the agent's mark counts as output.
 */

/** Stands for an output that the caller may not see. */
export const WITHHELD = '(withheld)'

export interface TextSource {
  /** True if the agent has worded the text itself, so that it holds no output of a check. */
  readonly isAgentText?: boolean | undefined
}

/** Returns the fields that carry the mark into another object. */
export function markAgentText(isAgentText: boolean | undefined): { readonly isAgentText?: true } {
  return isAgentText === true ? { isAgentText } : {}
}

export function isCheckOutput(text: string, { isAgentText }: TextSource): boolean {
  return text !== '' && isAgentText !== true
}

/** The `words` of a draining service are the reason for its maintenance. */
export function hasCheckOutput(service: TextSource & { state: string; words: string }): boolean {
  return service.state !== 'draining' && isCheckOutput(service.words, service)
}
