/**
 * Maps the steps of a doctor's finding to the first change that the dashboard can submit. A down
 * node gets none: it should be restarted on its host, and a button to remove it would mislead.
 */
import type { DoctorAnswer, MovesAnswer } from '../../client/change-answers.js'
import { cancel, found, rebalance, type Draft } from './draft.js'

type Finding = DoctorAnswer['findings'][number]

export function stepFor({ steps = [] }: Finding, waiting: MovesAnswer): Draft | undefined {
  return steps.flatMap(({ argv }) => (argv ? (draftOf(argv, waiting) ?? []) : []))[0]
}

/**
 * Whether the doctor suggests forgetting a node. The status cannot decide this, because it reports
 * both non-members and new members as `joining`.
 */
export function mayForget(
  { hostId, name }: Readonly<Record<'hostId' | 'name', string>>,
  findings: readonly Finding[],
): boolean {
  return findings
    .flatMap(({ steps = [] }) => steps)
    .some(({ argv }) => argv?.[1] === 'forget' && (argv[2] === hostId || argv[2] === name))
}

/** Returns the draft for a suggested command, if the dashboard supports that command. */
function draftOf([, ...words]: readonly string[], waiting: MovesAnswer): Draft | undefined {
  const [command = '', id] = words
  if (command === 'cancel') return cancelling(id, waiting)
  return { 'cluster found': found, 'cluster bootstrap': found, rebalance }[words.join(' ')]
}

function cancelling(id: string | undefined, { moves, intents }: MovesAnswer): Draft | undefined {
  // A movement that is rolling back cannot be cancelled again.
  const all = [...moves.filter(({ stage }) => stage !== 'back'), ...intents]
  const named = all.find((each) => each.id === id)
  return named && cancel(named.id, named.what)
}
