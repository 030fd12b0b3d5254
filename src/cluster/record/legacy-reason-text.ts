/** Reads the English reasons in stored records of feature levels 1 to 4. */
import type { RecordedReason } from './reason.ts'

/** Splits a stored sentence into the outcome and the rest. */
export function decodeLegacyReason(sentence: string): {
  readonly outcome: RecordedReason['outcome']
  readonly text: string
} {
  for (const outcome of ['refused', 'void'] as const)
    if (sentence.startsWith(`${outcome}: `))
      return { outcome, text: sentence.slice(`${outcome}: `.length) }
  // As in today's reason, the value of an application setting is left out.
  return { outcome: 'done', text: sentence.replace(/^(app\.\S+ (?:is )?set) to .*/s, '$1') }
}
