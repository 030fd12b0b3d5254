/**
 * Maps the steps of a doctor's finding to the first change that the dashboard can submit. A down
 * node gets none: it should be restarted on its host, and a button to remove it would mislead.
 */
import type { DoctorResponse, MovesResponse } from '../../../../client/api/change-schemas.ts'
import { cancelDraft, bootstrapDraft, rebalanceDraft, type ChangeDraft } from './draft.ts'

type Finding = DoctorResponse['findings'][number]

export function findSuggestedDraft(
  { steps = [] }: Finding,
  pending: MovesResponse,
): ChangeDraft | undefined {
  return steps.flatMap(({ argv }) => (argv ? (draftFromArgv(argv, pending) ?? []) : []))[0]
}

/**
 * Whether the doctor suggests forgetting a node. The status cannot decide this, because it reports
 * both non-members and new members as `joining`.
 */
export function isForgetSuggested(
  { hostId, name }: Readonly<Record<'hostId' | 'name', string>>,
  findings: readonly Finding[],
): boolean {
  return findings
    .flatMap(({ steps = [] }) => steps)
    .some(({ argv }) => argv?.[1] === 'forget' && (argv[2] === hostId || argv[2] === name))
}

/** Returns the draft for a suggested command, if the dashboard supports that command. */
function draftFromArgv(
  [, ...args]: readonly string[],
  pending: MovesResponse,
): ChangeDraft | undefined {
  const [command = '', id] = args
  if (command === 'cancel') return findCancelDraft(id, pending)
  return {
    'cluster bootstrap': bootstrapDraft,
    rebalance: rebalanceDraft,
  }[args.join(' ')]
}

function findCancelDraft(
  id: string | undefined,
  { moves, intents }: MovesResponse,
): ChangeDraft | undefined {
  // A movement that is rolling back cannot be cancelled again.
  const all = [...moves.filter(({ stage }) => stage !== 'back'), ...intents]
  const target = all.find((each) => each.id === id)
  return target && cancelDraft(target.id, target.what)
}
