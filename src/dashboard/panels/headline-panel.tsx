/** The state of the cluster in a sentence, what to do about it, and how many nodes may still fail. */
import { headlineOf, neededText, reserveText, type Headline } from '../../cli/layout/headline.js'
import { waitsOf } from '../../cli/layout/names.js'
import { ChangeButton } from '../changes/operate.js'
import { stepFor } from '../changes/steps.js'
import { Said } from '../said.js'
import type { LiveState } from '../live/live.js'
import type { View } from '../live/view.js'
import { momentOf } from '../words.js'

interface HeadlinePanelProps {
  readonly known: LiveState
  readonly view: View
}

export function HeadlinePanel({ known, view }: HeadlinePanelProps) {
  const { doctor, status } = view
  const { says, next, code, findings, tone } = stateOf(known, view)
  const [first] = findings
  const step = first && stepFor(first, view.moves)
  const up = status.nodes.filter(({ liveness }) => liveness === 'up').length
  const size = status.nodes.filter(({ state }) => state !== 'left').length
  const rest = doctor.findings.filter((each) => !findings.includes(each))
  const style = { '--tone': `var(--${tone})`, '--tone-fill': `var(--${tone}-fill)` }
  return (
    <section class="headline card" aria-label="State" style={style}>
      <div role="status">
        <h1>{says}</h1>
        {next !== '' && (
          <p class="next">
            <Said text={next} />
          </p>
        )}
        {code !== '' && (
          <p class="buttons">
            {step !== undefined && <ChangeButton draft={step} />}
            <Meaning code={code} />
          </p>
        )}
        <p>
          <Said text={reserveText(doctor, size)} /> <strong>{neededText(doctor, up)}</strong>
        </p>
      </div>
      <p class="agreement">{agreement(view)}</p>
      {rest.length > 0 && (
        <details>
          <summary>{rest.length === 1 ? '1 more finding' : `${rest.length} more findings`}</summary>
          <ul>
            {rest.map(({ code, what, next: step }) => (
              <li key={`${code ?? ''} ${what}`}>
                {what}.{' '}
                <span class="soft">
                  <Said text={step} />
                </span>{' '}
                {code !== undefined && <Meaning code={code} />}
              </li>
            ))}
          </ul>
        </details>
      )}
    </section>
  )
}

interface State extends Headline {
  readonly tone: 'well' | 'warn' | 'bad'
}

/** The most important thing to know now, and how bad it is. */
export function stateOf(known: LiveState, view: View): State {
  const headline = silence(known, view) ?? headlineOf(view.doctor, view.moves)
  const tone = headline.grave ? 'bad' : headline.code === '' ? 'well' : 'warn'
  return { ...headline, tone }
}

/** A link to the section of the runbook about a finding. It opens a new tab, so that this page stays. */
function Meaning({ code }: { readonly code: string }) {
  return (
    <a href={`runbook#${code.replaceAll('.', '')}`} target="_blank" rel="noopener">
      What to do about {code}
    </a>
  )
}

/** The headline while the agent does not answer: what the page shows may be outdated. */
function silence({ silentSince }: LiveState, { self }: View): Headline | undefined {
  if (silentSince === undefined) return undefined
  return {
    says: `${self.name} has not answered since ${momentOf(silentSince, Date.now())}.`,
    next: 'This page shows its last state. Ask another agent, above.',
    impact: '',
    steps: [],
    code: '',
    grave: true,
    findings: [],
  }
}

/** Whether all nodes have the same record of the ring, and whom this agent waits for. */
function agreement({ cluster, status }: View): string {
  const { epoch, agreed, versions } = cluster
  const waits = waitsOf(status.waitingFor)
  const waiting = waits.length === 0 ? '' : ` Waiting for ${waits.slice(0, 4).join(', ')}.`
  if (epoch === null) return `No ring yet.${waiting}`
  if (agreed) return `All agree on epoch ${epoch}.${waiting}`
  const held = versions.map((each) => `${each.nodes.length} on epoch ${each.epoch}`).join(', ')
  return `Not all agree: ${held}.${waiting}`
}
