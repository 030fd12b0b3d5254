/** The errors of channels, each with a suggested next step. */
import { AdvisedError, type AdviceByCode } from '../../../agent/advised-error.ts'

const ADVICE_BY_CODE = {
  'channel.absent': [true, 'Send to an instance listed in `others`.'],
  'channel.unsure': [true, 'Resend the message only if it is safe to process twice.'],
  'channel.failed': [false, 'Fix the `answer` handler of the receiving instance.'],
  'channel.busy': [true, 'Wait for responses to earlier messages before sending more.'],
  'channel.long': [false, 'Split it into smaller messages.'],
  'channel.name': [false, 'Use a name of 1 to 64 bytes.'],
  'channel.twice': [false, 'Reuse the open channel, or close it first.'],
  'channel.full': [false, 'Use fewer channels. One channel can carry many types of message.'],
  'channel.closed': [false, 'Open a new channel with `agent.channel` on a running agent.'],
} as const satisfies AdviceByCode<string>

/** The stable codes of `ChannelError`. */
export type ChannelErrorCode = keyof typeof ADVICE_BY_CODE

/** Thrown if a channel cannot be opened, or a message was not delivered or handled. */
export class ChannelError extends AdvisedError<ChannelErrorCode> {
  override readonly name = 'ChannelError'

  constructor(code: ChannelErrorCode, message: string, cause?: unknown) {
    super(code, message, ADVICE_BY_CODE, cause)
  }
}
