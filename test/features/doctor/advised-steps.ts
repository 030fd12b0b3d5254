/** Extracts and abbreviates the doctor's advice. */
import type { AdvisedStep } from '../../../src/base/text/advice.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import type { FindingCode } from '../../../src/reports/finding.ts'
import type { RingView } from '../../../src/reports/ring-view.ts'
import type { GossipView } from '../../../src/gossip/view.ts'
import { NOW } from '../../cluster/views.ts'

/** Summarizes a step without its prose, so that rewording the advice does not break these tests. */
export function summarizeStep(step: AdvisedStep): string {
  if (step.do === 'run')
    return `run ${step.argv.join(' ')}${step.on === undefined ? '' : ` on ${step.on}`}`
  const subject = 'nodes' in step ? step.nodes.join() : 'node' in step ? step.node : ''
  return `${step.do} ${subject}${'section' in step ? step.section : ''}`.trim()
}

export function findAdvisedSteps(
  code: FindingCode,
  view: GossipView,
  ringView: RingView,
): readonly AdvisedStep[] {
  return diagnose(view, ringView, NOW).find((each) => each.code === code)?.steps ?? []
}
