/** Generates the sections of docs/runbook.md from the declarations of the findings. */
import { createAdvice, describeStep, type AdvisedStep } from '../../src/base/text/advice.ts'
import { renderMessage, StructuredMessage, type MessageText } from '../../src/base/text/message.ts'
import { toSentence } from '../../src/base/text/sentence.ts'
import { DATA_FINDINGS } from '../../src/reports/findings/data-findings.ts'
import type { FindingDefinition } from '../../src/reports/findings/definition.ts'
import { LOCK_FINDINGS } from '../../src/reports/findings/lock-findings.ts'
import { NETWORK_FINDINGS } from '../../src/reports/findings/network-findings.ts'
import { NODE_FINDINGS } from '../../src/reports/findings/node-findings.ts'
import { RING_FINDINGS } from '../../src/reports/findings/ring-findings.ts'
import { SECURITY_FINDINGS } from '../../src/reports/findings/security-findings.ts'
import { STORE_FINDINGS } from '../../src/reports/findings/store-findings.ts'

/** Returns the blocks of Markdown: a heading for each group, and a section for each finding. */
export function renderFindings(): string[] {
  return [
    ...renderGroup('Nodes', NODE_FINDINGS),
    ...renderGroup('Network', NETWORK_FINDINGS),
    ...renderGroup('Ring', RING_FINDINGS),
    ...renderGroup('Data', DATA_FINDINGS),
    ...renderGroup('External stores', STORE_FINDINGS),
    ...renderGroup('Locks and Patroni', LOCK_FINDINGS),
    ...renderGroup('Security', SECURITY_FINDINGS),
  ]
}

function renderGroup<Evidence>(
  title: string,
  definitions: { [Code in keyof Evidence]: FindingDefinition<Evidence[Code]> },
): string[] {
  const blocks = [`## ${title}`]
  for (const code in definitions) blocks.push(...renderFinding(code, definitions[code]))
  return blocks
}

function renderFinding<Evidence>(code: string, definition: FindingDefinition<Evidence>): string[] {
  const { summary, critical, cause, impact, steps, runbook } = definition
  const { examples = [], background, check, fix = [] } = runbook
  if (examples.length === 0 && (steps !== undefined || typeof impact !== 'string'))
    throw new Error(`The finding ${code} needs an example to show its impact and its steps.`)
  const introduction = [
    critical === true && '**Critical.**',
    `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`,
    typeof impact === 'string' && impact,
    background,
  ]
  const cases = examples.flatMap((evidence) => [
    `- **Example:** ${toSentence(cause(evidence))}${typeof impact === 'string' ? '' : ` ${impact(evidence)}`}`,
    renderFix(code, [...(steps?.(evidence) ?? []), ...fix]),
  ])
  const items = [
    check && `- **Check:** ${check}`,
    ...(examples.length === 0 ? [renderFix(code, fix)] : cases),
  ]
  return [`### ${code}`, introduction.filter(Boolean).join(' '), items.filter(Boolean).join('\n')]
}

function renderFix(code: string, items: readonly (AdvisedStep | MessageText)[]): string {
  // The reader of a section needs no step that refers to this section.
  const texts = createAdvice(...items)
    .steps.filter((step) => step.do !== 'read' || step.section !== code)
    .map(renderStep)
  if (texts.length === 0) throw new Error(`The finding ${code} has no fix.`)
  if (texts.length === 1) return `- **Fix:** ${texts.join('')}`
  return ['- **Fix:**', ...texts.map((text, index) => `  ${index + 1}. ${text}`)].join('\n')
}

function renderStep(step: AdvisedStep): string {
  return renderMessage(describeStep(step), {
    formatSetting: (part) => `\`${new StructuredMessage([part]).text}\``,
  })
}
