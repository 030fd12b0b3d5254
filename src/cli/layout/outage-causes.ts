/** Words the cause of an outage in an agent's history. Also used in the browser. */

const CAUSES = new Map([
  ['silence', 'it did not respond'],
  ['crash', 'its process ended'],
  ['stop', 'it announced its stop'],
  ['unmet', 'it was absent when the agent started'],
  ['left', 'it left'],
  ['removed', 'it was removed or replaced'],
  ['stall', 'its process stalled'],
])

export function describeOutageCause(cause: string): string {
  return CAUSES.get(cause) ?? cause
}
