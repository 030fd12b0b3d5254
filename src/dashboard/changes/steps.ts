/**
 * The first change that the steps of a finding name, where the page can ask for it. For a node that is
 * down there is none: it should be started again on its host, and a button to remove it would mislead.
 */
import type { DoctorAnswer, MovesAnswer } from '../../client/change-answers.js'
import { cancel, found, rebalance, type Draft } from './draft.js'

type Finding = DoctorAnswer['findings'][number]

export function stepFor({ steps = [] }: Finding, waiting: MovesAnswer): Draft | undefined {
  return steps.flatMap(({ argv }) => (argv ? (draftOf(argv, waiting) ?? []) : []))[0]
}

/** Whether the doctor says to forget a node. The status calls `joining` both who is outside the ring and a new member of it. */
export function mayForget(
  { hostId, name }: Readonly<Record<'hostId' | 'name', string>>,
  findings: readonly Finding[],
): boolean {
  return findings
    .flatMap(({ steps = [] }) => steps)
    .some(({ argv }) => argv?.[1] === 'forget' && (argv[2] === hostId || argv[2] === name))
}

/** The dialog for a command that the page can ask for. */
function draftOf([, ...words]: readonly string[], waiting: MovesAnswer): Draft | undefined {
  const [command = '', id] = words
  if (command === 'cancel') return cancelling(id, waiting)
  return { 'cluster found': found, 'cluster bootstrap': found, rebalance }[words.join(' ')]
}

function cancelling(id: string | undefined, { moves, intents }: MovesAnswer): Draft | undefined {
  // A movement that goes back cannot be cancelled again.
  const all = [...moves.filter(({ stage }) => stage !== 'back'), ...intents]
  const named = all.find((each) => each.id === id)
  return named && cancel(named.id, named.what)
}
