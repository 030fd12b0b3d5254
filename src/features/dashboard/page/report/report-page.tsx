/** The page of `murmur doctor --report`: the state, what happened, and what to do come first. */
import type { ComponentChildren } from 'preact'
import { formatCount } from '../../../../base/text/quantity.ts'
import { formatZonedTime } from '../../../../cli/layout/time-labels.ts'
import type { ClusterReport, ReportedDiagnosis } from '../../../common/cli/cluster-report.ts'
import {
  formatIncidentLength,
  sortBySeverity,
  type IncidentList,
} from '../../../common/cli/incident-list.ts'
import { formatTimeOfDay } from '../format.ts'
import { IncidentTimeline } from '../incidents/incident-timeline.tsx'
import { formatStepTexts, StepList } from '../step-list.tsx'
import { AgentMessage } from '../message.tsx'
import { Members, Ring, Settings } from './cluster-parts.tsx'

export function ReportPage({ report }: { readonly report: ClusterReport }) {
  const { cluster, agent, time, diagnosis, history, members, ring } = report
  return (
    <>
      <header>
        <p class="cluster">
          <strong>Report on {cluster ?? 'a cluster'}</strong>
          <span class="soft">
            as {agent ?? 'one agent'} saw it at {formatZonedTime(time)}
          </span>
        </p>
      </header>
      <main class="report">
        <Summary report={report} />
        <Card title="What happened">{history && <IncidentTimeline list={history} />}</Card>
        <Card title="Findings, and what to do">
          {diagnosis && <Problems diagnosis={diagnosis} />}
        </Card>
        <div class="columns">
          <Card title="Ring">{ring && <Ring ring={ring} members={members ?? []} />}</Card>
          <Card title="Members">
            {members && <Members members={members} threshold={ring?.rebalanceThreshold} />}
          </Card>
        </div>
        <Card title="Settings that are not the defaults">
          <Settings report={report} />
        </Card>
        <Card title="What this file holds">
          <p>
            It holds the names of the cluster and of its nodes, datacenters, racks, keyspaces,
            services and settings; addresses, host IDs and versions; and the paths and names that a
            finding mentions. It holds no key, API token, join token, row, tag, output of a check or
            value of an application's setting.
          </p>
          <p class="soft">
            Times are in this browser's time zone. The data is in this file as JSON, in the element{' '}
            <code>script#report</code>.
          </p>
        </Card>
      </main>
    </>
  )
}

/** @param children null if the part could not be read */
function Card({ title, children }: { readonly title: string; children: ComponentChildren }) {
  return (
    <section class="card" aria-label={title}>
      <h2>{title}</h2>
      {children ?? <p class="gaps">Not read.</p>}
    </section>
  )
}

function Summary({ report: { diagnosis, history, unread } }: { readonly report: ClusterReport }) {
  const tone = diagnosis?.tone === 'ok' && unread.length > 0 ? 'warn' : (diagnosis?.tone ?? 'warn')
  const [problem] = diagnosis?.problems ?? []
  const [action] = problem ? formatStepTexts(problem) : []
  return (
    <section
      class="headline card"
      aria-label="Summary"
      style={{ '--tone': `var(--${tone})`, '--tone-fill': `var(--${tone}-fill)` }}
    >
      <h1>{diagnosis?.headline ?? 'The findings could not be read.'}</h1>
      {diagnosis?.impact && <p class="impact">{diagnosis.impact}</p>}
      {action !== undefined && (
        <p>
          <strong>First step:</strong> <AgentMessage text={action} advice={problem} />
        </p>
      )}
      {history && history.incidents.length > 0 && <WorstIncident history={history} />}
      {unread.map(({ part, why }) => (
        <p key={part}>
          <strong>Not read:</strong> {part}, because {why}.
        </p>
      ))}
    </section>
  )
}

function WorstIncident({ history }: { readonly history: IncidentList }) {
  const { incidents, gaps, until } = history
  const [worst] = sortBySeverity(incidents)
  if (worst === undefined) return null
  const open = incidents.filter(({ end }) => end === null).length
  const length = formatIncidentLength(worst)
  const start = formatTimeOfDay(Date.parse(worst.start), Date.parse(until))
  return (
    <p>
      <strong>
        {gaps.length > 0 && 'At least '}
        {formatCount(incidents.length, 'incident')}, {open === 0 ? 'none' : open} still open.
      </strong>{' '}
      {!['ring', 'event'].includes(worst.kind) &&
        `The most serious began at ${start}${length.length > 1 ? ` (${length})` : ''}: ${worst.text}.`}
    </p>
  )
}

function Problems({ diagnosis }: { readonly diagnosis: ReportedDiagnosis }) {
  const { problems, headline, tolerance } = diagnosis
  return (
    <>
      {problems.length === 0 && <p>{headline}</p>}
      {problems.map((problem, i) => (
        <div key={i} class="problem">
          <ul>
            {problem.findings.map(({ code, grave, what }, j) => (
              <li key={j}>
                <strong class={grave ? 'critical' : undefined}>
                  {grave && 'Critical: '}
                  {what}.
                </strong>{' '}
                <code class="soft">{code}</code>
              </li>
            ))}
          </ul>
          {problem.impact !== '' && <p>{problem.impact}</p>}
          <StepList steps={formatStepTexts(problem)} advice={problem} />
          <p class="soft">
            Runbook: <code>docs/runbook.md#{problem.code.replaceAll('.', '')}</code>
          </p>
        </div>
      ))}
      {tolerance !== '' && <p>{tolerance}</p>}
    </>
  )
}
