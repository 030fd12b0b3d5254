/** Errors of shared groups, each with advice for the application on what to do next. */
import { msg, setting } from '../../../base/text/message.ts'
import { AdvisedError, type AdviceByCode } from '../../../agent/advised-error.ts'

const ADVICE_BY_CODE = {
  'share.parts': [false, 'Set `parts` to the same number in every instance of the group.'],
  'share.name': [false, 'Use a name of 1 to 64 bytes of printable text.'],
  'share.twice': [false, 'Use the group that the first call returned, or close it first.'],
  'share.full': [false, msg`Join fewer groups, or raise ${setting('maxMetadataBytes')}.`],
  'share.late': [true, 'Try again. The shards of a failed owner soon move to another instance.'],
  'share.unsure': [
    true,
    'Retry only if the request is safe to run twice. Set `repeatable` to retry automatically.',
  ],
  'share.failed': [false, 'Fix the `answer` function of the shard owner.'],
  'share.long': [false, 'Use a shorter key or a smaller payload.'],
  'share.closed': [false, 'Call `agent.share` on a running agent to join the group again.'],
} as const satisfies AdviceByCode<string>

/** Stable error codes that applications can match on. */
export type ShareErrorCode = keyof typeof ADVICE_BY_CODE

/**
 * Thrown if a shared group cannot be joined, or a request to a shard owner fails.
 *
 * @example
 *   try {
 *     return await rooms.ask('lobby', edit)
 *   } catch (error) {
 *     if (error instanceof ShareError && error.waiting) return tryLater(error.next)
 *     throw error
 *   }
 */
export class ShareError extends AdvisedError<ShareErrorCode> {
  override readonly name = 'ShareError'
  /**
   * With `share.failed`, an error with the message of what `answer` threw, and with its `code` if
   * that is a string of at most 64 characters.
   */
  declare readonly cause?: Error & { readonly code?: string }

  constructor(code: ShareErrorCode, message: string, cause?: unknown) {
    super(code, message, ADVICE_BY_CODE, cause)
  }
}
