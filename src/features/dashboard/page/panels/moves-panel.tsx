/**
 * The range movements and pending change requests, with their estimated completion and what each is
 * waiting for.
 */
import {
  decodeChangeLabel,
  toCommandLabel,
  toNounPhrase,
} from '../../../../base/text/change-labels.ts'
import { formatBytes, formatSeconds } from '../../../../base/text/quantity.ts'
import type { MovesResponse } from '../../../../client/api/change-schemas.ts'
import { cancelDraft } from '../changes/draft.ts'
import { ChangeButton } from '../changes/operate.tsx'
import { getAgentTime } from '../live/api.ts'
import { AgentMessage } from '../message.tsx'
import { formatTimeOfDay } from '../format.ts'

type Move = MovesResponse['moves'][number]

export function MovesPanel({ moves: response }: { readonly moves: MovesResponse }) {
  const { moves, intents, ended } = response
  if (moves.length + intents.length + ended.length === 0) return null
  return (
    <section aria-labelledby="moves-title" class="card">
      <h2 id="moves-title">Ring changes</h2>
      <ul class="moves">
        {[...Map.groupBy(moves, ({ id, batch }) => batch ?? id)].map(([id, parts]) => (
          <MoveItem key={id} parts={parts} isFrozen={response.frozen} />
        ))}
        {intents.map(({ id, what, stateSince, startsAt, why }) => (
          <li key={id}>
            <p>
              <strong>{describeRequest(what, [...moves, ...intents]) || id}</strong> is pending:{' '}
              <AgentMessage text={why} />.
            </p>
            <span class="soft">
              {startsAt === undefined ? formatSince(stateSince) : formatStart(startsAt)}
            </span>
            <ChangeButton draft={cancelDraft(id, what)}>Cancel</ChangeButton>
          </li>
        ))}
        {ended.map(({ id, why, at }) => (
          <li key={id}>
            <p class="soft">
              Ended: <AgentMessage text={why} />. {formatSince(at)}
            </p>
          </li>
        ))}
      </ul>
    </section>
  )
}

/** The parts of a batch stream and finish together, but each can be cancelled alone. */
function MoveItem({
  parts,
  isFrozen,
}: {
  readonly parts: readonly Move[]
  readonly isFrozen: boolean
}) {
  const [first] = parts
  if (first === undefined) return null
  const move = { ...first, copies: parts.flatMap(({ copies }) => copies) }
  const others = parts.slice(1).map(({ what }) => decodeChangeLabel(what).subject)
  // Only a movement with an obstacle has advice. The other streams go on, but cannot end it.
  const isBlocked = isFrozen || Boolean(move.next)
  const obstacle = move.waitsFor ?? 'waits for a majority of the ring voters'
  const title = [toCommandLabel(first.what), ...others].join(', ')
  return (
    <li>
      <p>
        <strong>{title}</strong>:{' '}
        {isBlocked ? <AgentMessage text={`${obstacle}.`} /> : formatRemainingTime(move)}
      </p>
      <progress aria-label={title} value={estimateProgress(move)} />
      <span class="soft">
        {isBlocked ? '' : formatStreamingState(move)} {formatSince(move.stageSince)}
      </span>
      {move.stage !== 'back' && (
        <p class="buttons">
          {parts.map(({ id, what }) => (
            <ChangeButton key={id} draft={cancelDraft(id, what)}>
              {parts.length === 1 ? 'Cancel' : `Cancel for ${decodeChangeLabel(what).subject}`}
            </ChangeButton>
          ))}
        </p>
      )}
    </li>
  )
}

/** The label of a cancellation has only the ID of its target. */
function describeRequest(
  label: string,
  changes: readonly { readonly id: string; readonly what: string }[],
): string {
  const { kind, subject } = decodeChangeLabel(label)
  const target = changes.find(({ id }) => kind === 'cancel' && id === subject)
  return target ? `cancel the ${toNounPhrase(target.what)}` : toCommandLabel(label)
}

function formatStart(time: string): string {
  return `Starts at ${formatTimeOfDay(Date.parse(time), getAgentTime())}.`
}

/** Formats when a state began. Empty if the agent did not report it. */
function formatSince(time: string | null | undefined): string {
  return typeof time === 'string'
    ? `Since ${formatTimeOfDay(Date.parse(time), getAgentTime())}.`
    : ''
}

/**
 * Returns a movement's progress from 0 to 1. Streaming counts for 90%; the rest is for all nodes to
 * apply the new ring record.
 */
function estimateProgress({ stage, copies }: Move): number {
  if (stage !== 'prepare') return 0.95
  const all = copies.reduce((sum, { fraction }) => sum + fraction, 0)
  return copies.length === 0 ? 0 : (all / copies.length) * 0.9
}

function formatRemainingTime({ stage, copies }: Move): string {
  if (stage === 'back') return 'rolling back.'
  if (stage !== 'prepare') return 'streaming is complete; finishing.'
  const left = copies.map(({ secondsLeft, fraction }) => (fraction === 1 ? 0 : secondsLeft))
  const known = left.filter((seconds) => seconds !== null)
  if (left.length === 0 || known.length < left.length) return 'estimating the remaining time.'
  const most = Math.max(...known)
  const at = formatTimeOfDay(getAgentTime() + most * 1000, getAgentTime()).slice(0, -3)
  return `about ${formatSeconds(most + 1)} remaining (until ${at}).`
}

function formatStreamingState({ copies, waitsFor }: Move): string {
  const bytes = copies.reduce((sum, stream) => sum + stream.bytes, 0)
  const left = copies.reduce((sum, stream) => sum + (stream.bytesLeft ?? 0), 0)
  const size =
    copies.length === 0 ? '' : `${formatBytes(bytes)} streamed, ${formatBytes(left)} left. `
  const reasons = [...new Set(copies.flatMap((stream) => stream.waitsFor))]
  if (reasons.length > 0) return `${size}Waiting for ${reasons.join('; ')}.`
  // Waiting for a stream that is making progress is normal, so it is not shown.
  return copies.length > 0 || waitsFor === null ? size : `Status: ${waitsFor}.`
}
