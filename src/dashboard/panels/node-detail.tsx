/**
 * The details of one node: its outages and their causes, whether it is safe to stop, and the
 * evidence in order.
 */
import { absencesIn, thereSince, type TimeAway } from './absences.js'
import type { EvidenceLine } from '../../client/answers.js'
import { describeSuspicion, phiText } from '../../cli/layout/phi.js'
import { duration } from '../../cli/layout/time.js'
import { decommission, forget, remove, replace, stop, type Draft } from '../changes/draft.js'
import { ChangeButton } from '../changes/operate.js'
import { mayForget } from '../changes/steps.js'
import { formatStepTexts, StepList } from '../step-list.js'
import type { NodeOfView, View } from '../live/view.js'
import { useAnswer } from '../live/use-answer.js'
import { describeBuild, momentOf } from '../words.js'

interface NodeDetailProps {
  readonly node: NodeOfView
  readonly view: View
}

/** Only the latest outages get a sentence; the evidence list covers all. */
const TOLD = 5

export function NodeDetail({ node, view }: NodeDetailProps) {
  const { name, hostId, address, tokens, generation, phi } = node
  const { answer: story } = useAnswer('GET /v1/explain/:node', { node: hostId }, view.time)
  const needed = view.doctor.needed.find((each) => each.hostId === hostId)
  const held = view.cluster.versions.find(({ nodes }) => nodes.includes(name))
  const absences = absencesIn(story?.evidence ?? []).slice(-TOLD)
  return (
    <div class="detail">
      {absences.reverse().map((absence) => (
        <p key={absence.from}>{sayAbsence(name, absence, view.time)}</p>
      ))}
      {story !== undefined && story.since !== null && absences.length === 0 && (
        <p>{`${name} has been up since ${sayFrom(story.evidence, view)}.`}</p>
      )}
      {story !== undefined && <StepList steps={formatStepTexts(story)} />}
      {needed !== undefined && (
        <p>Do not stop it now: {needed.reasons.map(({ what }) => what).join('; ')}.</p>
      )}
      <ol class="story" aria-label={`History of ${name}, as seen by ${view.self.name}`}>
        {(story?.evidence ?? []).map((line) => (
          <li key={`${line.time} ${line.kind} ${line.by ?? ''}`} class={line.kind}>
            <time>{momentOf(line.time, view.time)}</time> <strong>{line.kind}</strong> {line.detail}
            {line.phi !== null && <span class="soft"> ({describeSuspicion(line.phi)})</span>}
          </li>
        ))}
      </ol>
      <p class="soft">
        {address}, {describeBuild(node)}, host ID {hostId}, {tokens} tokens, generation {generation}
        {held !== undefined && `, epoch ${held.epoch}`}
        {phi !== null && `, current phi ${phiText(phi)}`}
      </p>
      <p class="buttons">
        {changesOf(node, view).map((draft) => (
          <ChangeButton key={draft.title} draft={draft} />
        ))}
      </p>
    </div>
  )
}

/**
 * Returns the changes that apply to a node in its current state. Only the agent that serves the
 * page can be stopped.
 */
function changesOf(shown: NodeOfView, { status, self, cluster, doctor }: View): Draft[] {
  const { hostId, name, liveness, state } = shown
  const alike = status.nodes.filter((each) => each.name === name && each.state !== 'left')
  const node = { hostId, name, isNamesake: alike.length > 1 }
  const stops = hostId === self.hostId ? [stop('drain', name), stop('leave', name)] : []
  if (state === 'left' || state === 'leaving') return stops
  const isMember = cluster.epoch !== null && state !== 'joining'
  if (liveness !== 'down') return isMember ? [decommission(node), ...stops] : stops
  if (!isMember)
    return cluster.epoch === null || mayForget(node, doctor.findings) ? [forget(node)] : []
  const newcomers = status.nodes.filter((it) => it.state === 'joining' && it.liveness === 'up')
  const others = newcomers.map((each) => each.name)
  return [
    ...(others.length === 0 ? [] : [replace(node, others)]),
    ...(doctor.removalLoses === false ? [remove([node])] : []),
  ]
}

function sayFrom(evidence: readonly EvidenceLine[], { self, time }: View): string {
  const from = thereSince(evidence)
  return from === undefined ? `${self.name} first saw it` : momentOf(from, time)
}

function sayAbsence(name: string, { from, to, why }: TimeAway, now: number): string {
  const since = momentOf(from, now)
  if (to === null) return `${name} has been unavailable since ${since}. Cause: ${why}.`
  return `${name} was unavailable from ${since} to ${momentOf(to, now)}, for ${duration(to - from)}. Cause: ${why}.`
}
