/** The steps of a finding as a numbered list. */
import { renderMessage } from '../../../base/text/message.ts'
import { getStepMessages, type ReceivedAdvice } from '../../../client/received-advice.ts'
import { AgentMessage } from './message.tsx'

export function formatStepTexts(advice: ReceivedAdvice): string[] {
  return getStepMessages(advice).map((step) => renderMessage(step))
}

interface StepListProps {
  readonly steps: readonly string[]
  /** The finding that the steps were made from. */
  readonly advice: ReceivedAdvice | undefined
  /** The number of the first step. */
  readonly start?: number
}

export function StepList({ steps, advice, start = 1 }: StepListProps) {
  if (steps.length === 0) return null
  return (
    <ol class="steps" start={start}>
      {steps.map((text) => (
        <li key={text}>
          <AgentMessage text={text} advice={advice} />
        </li>
      ))}
    </ol>
  )
}
