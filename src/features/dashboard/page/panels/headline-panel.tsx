/**
 * The banner. It shows the most severe problem, its impact and one action. Further steps and other
 * findings are collapsed, so that the node table stays on the first screen of a phone.
 */
import {
  createHeadline,
  formatRestartSafety,
  formatToleranceWithHint,
  type Headline,
} from '../../../common/cli/headline.ts'
import { msg } from '../../../../base/text/message.ts'
import { formatWaitReasons } from '../../../../cli/layout/names.ts'
import { countNodes } from '../../../../base/node-counts.ts'
import { ChangeButton } from '../changes/operate.tsx'
import { findSuggestedDraft } from '../changes/steps.ts'
import { AgentMessage } from '../message.tsx'
import { formatStepTexts, StepList } from '../step-list.tsx'
import type { LiveState } from '../live/live.ts'
import { STARTUP_MS, type DashboardView } from '../live/view.ts'
import { formatTimeOfDay } from '../format.ts'
import { useApi } from '../live/use-api.ts'
import { findOutages } from './outages.ts'

interface HeadlinePanelProps {
  readonly liveState: LiveState
  readonly view: DashboardView
}

export function HeadlinePanel({ liveState, view }: HeadlinePanelProps) {
  const { cause, impact, steps, code, findings, tone } = getBannerState(liveState, view)
  const [action, ...furtherSteps] = steps
  const [first] = findings
  const step = first && findSuggestedDraft(first, view.moves)
  const others = view.doctor.findings.filter((each) => !findings.includes(each))
  const style = { '--tone': `var(--${tone})`, '--tone-fill': `var(--${tone}-fill)` }
  return (
    <section class="headline card" aria-label="State" style={style}>
      <div role="status">
        <h1>
          <AgentMessage text={cause} />
        </h1>
        {impact !== '' && (
          <p class="impact">
            <AgentMessage text={impact} />
          </p>
        )}
        {code === 'node.down' && findings.length === 1 && (
          <DownCause node={first?.node} time={view.time} />
        )}
        {action !== undefined && (
          <p class="action">
            <AgentMessage text={action} advice={first} />
          </p>
        )}
        {step !== undefined && (
          <p class="buttons">
            <ChangeButton draft={step} />
          </p>
        )}
        {tone === 'ok' && <FaultTolerance view={view} />}
      </div>
      {code !== '' && (
        <details>
          <summary>{summarizeDetails(furtherSteps.length, others.length)}</summary>
          <StepList steps={furtherSteps} advice={first} start={2} />
          <p>
            <RunbookLink code={code} />
          </p>
          <FaultTolerance view={view} />
          {others.length > 0 && <OtherFindings findings={others} shownSteps={steps} />}
        </details>
      )}
    </section>
  )
}

function DownCause({ node, time }: { readonly node: string | undefined; readonly time: number }) {
  const { data, isStale } = useApi(
    'GET /v1/explain/:node',
    node === undefined ? undefined : { node },
    time,
  )
  const outage = isStale ? undefined : findOutages(data?.evidence ?? []).at(-1)
  return outage?.to === null ? <p class="soft">Cause: {outage.cause}.</p> : null
}

function summarizeDetails(steps: number, findings: number): string {
  const title = steps === 0 ? 'Details' : 'Further steps'
  if (findings === 0) return title
  return `${title} and ${findings} more ${findings === 1 ? 'finding' : 'findings'}`
}

/**
 * How many more nodes may fail, which ones must keep running, and whether all agree on the ring.
 */
function FaultTolerance({ view }: { readonly view: DashboardView }) {
  const { doctor, status } = view
  const { up, gone } = countNodes(status.nodes)
  const size = status.nodes.length - gone
  return (
    <>
      <p class="tolerance">
        <AgentMessage
          text={msg`${formatToleranceWithHint(doctor, size)} ${formatRestartSafety(doctor, up)}`}
        />
      </p>
      <p class="soft">{describeAgreement(view)}</p>
    </>
  )
}

interface OtherFindingsProps extends Pick<Headline, 'findings'> {
  /** The headline's steps. Related findings often have the same steps, which are not repeated. */
  readonly shownSteps: readonly string[]
}

function OtherFindings({ findings, shownSteps }: OtherFindingsProps) {
  const allSteps = findings.map(formatStepTexts)
  return (
    <ul aria-label="Other findings">
      {findings.map((finding, i) => {
        const { code, what } = finding
        const steps = allSteps[i] ?? []
        const above = [shownSteps, ...allSteps.slice(0, i)]
        const isRepeated = steps.every((step) => above.some((each) => each.includes(step)))
        return (
          <li key={`${code} ${what}`}>
            <strong>
              <AgentMessage text={`${what}.`} />
            </strong>{' '}
            <RunbookLink code={code} />
            {!isRepeated && <StepList steps={steps} advice={finding} />}
          </li>
        )
      })}
    </ul>
  )
}

interface BannerState extends Omit<Headline, 'advice'> {
  readonly tone: 'ok' | 'warn' | 'bad'
}

/** Returns the most important problem and its severity. */
export function getBannerState(liveState: LiveState, view: DashboardView): BannerState {
  const headline =
    getUnreachableHeadline(liveState, view) ?? createHeadline(view.doctor, view.moves)
  const isWell =
    liveState.unreachableSince === undefined &&
    headline.code === '' &&
    view.doctor.unknown === undefined
  if (isWell && isUnsureOfLockVoters(view)) {
    const cause = `${view.self.name} has just started, and cannot tell yet which nodes can stop.`
    return { ...headline, cause, tone: 'warn' }
  }
  const tone = headline.isCritical ? 'bad' : isWell ? 'ok' : 'warn'
  return { ...headline, tone }
}

/** After its start, an agent assumes that the lock voters have just started too, and still wait. */
function isUnsureOfLockVoters({ self, doctor }: DashboardView): boolean {
  const reasons = doctor.needed.flatMap((node) => node.reasons)
  return self.uptime * 1000 < STARTUP_MS && reasons.some(({ code }) => code === 'locks.frozen')
}

/**
 * A link to a finding's section of the runbook. It opens in a new tab, so that the dashboard stays
 * open.
 */
function RunbookLink({ code }: { readonly code: string }) {
  return (
    <a href={`runbook#${code.replaceAll('.', '')}`} target="_blank" rel="noopener">
      Runbook: {code}
    </a>
  )
}

/** Returns the headline for an unresponsive agent, which warns that the page may be outdated. */
function getUnreachableHeadline(
  { unreachableSince, events }: LiveState,
  { self }: DashboardView,
): Omit<Headline, 'advice'> | undefined {
  if (unreachableSince === undefined) return undefined
  const last = events.findLast(({ event }) => event === 'agent.ready' || event === 'agent.stopping')
  const hasLeft = last?.['how'] === 'leave'
  return {
    cause: hasLeft
      ? `${self.name} has left the cluster.`
      : `${self.name} has not responded since ${formatTimeOfDay(unreachableSince, Date.now())}.`,
    impact: 'This page shows the last known state, which may be outdated.',
    steps: [
      hasLeft
        ? 'Open the dashboard of another agent.'
        : 'Check that the agent is running, or open the dashboard of another agent.',
    ],
    code: '',
    isCritical: !hasLeft,
    findings: [],
  }
}

/**
 * Describes whether all nodes have the same ring record, and which nodes this agent is waiting for.
 */
function describeAgreement({ cluster, status }: DashboardView): string {
  const { epoch, agreed, versions } = cluster
  const waits = formatWaitReasons(status.waitingFor)
  const waiting = waits.length === 0 ? '' : ` Waiting for ${waits.slice(0, 4).join(', and for ')}.`
  if (epoch === null) return `No ring yet.${waiting}`
  if (agreed && versions.length === 1) return `All live nodes are at ring epoch ${epoch}.${waiting}`
  const epochCounts = versions
    .map((each) => `${each.nodes.length} at epoch ${each.epoch}`)
    .join(', ')
  return `Ring epochs differ: ${epochCounts}.${waiting}`
}
