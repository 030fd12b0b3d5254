/**
 * Describes the six steps of a ring change, for the live view and the dashboard. In a small cluster,
 * a step's title and text together fit 80 columns.
 */
import { decodeChangeLabel, toNounPhrase } from '../../../base/text/change-labels.ts'
import { formatList } from '../../../base/text/format-list.ts'
import { formatSeconds } from '../../../base/text/quantity.ts'
import { formatShare, getShownShare } from '../../../cli/layout/ownership.ts'
import { REBALANCE_STEPS } from '../core/rebalance-steps.ts'
import { hasGained, hasHandedOver, type ChangeSteps, type OwnershipChange } from './change-steps.ts'

export interface ChangeDescription {
  readonly title: string
  readonly steps: readonly StepDescription[]
}

interface StepDescription {
  readonly title: string
  readonly isObserved: boolean
  /** What was observed, or else `not yet` or `not observed`. */
  readonly text: string
  /** Further sentences, for a view that has the space. */
  readonly details: string | undefined
}

export function describeChange(change: ChangeSteps): ChangeDescription {
  const steps = [
    [REBALANCE_STEPS.request, describeRequest(change), explainAutoRebalance(change)],
    [REBALANCE_STEPS.views, describeViews(change)],
    [REBALANCE_STEPS.plan, describePlan(change), explainPlan(change)],
    [REBALANCE_STEPS.ratification, describeRatification(change), explainRatification(change)],
    [REBALANCE_STEPS.streaming, describeStreaming(change)],
    [REBALANCE_STEPS.load, describeLoad(change)],
  ] as const
  const lastObserved = steps.findLastIndex(([, text]) => text !== undefined)
  // A movement is past the first four steps, whether they were observed or not.
  const passed = change.result ? steps.length : change.phase === 'moving' ? 4 : lastObserved
  return {
    title: `How ${describeAction(change)} without a leader`,
    steps: steps.map(([title, text, details], index) => ({
      title,
      isObserved: text !== undefined,
      text: text === undefined ? (index < passed ? 'not observed' : 'not yet') : `${text}.`,
      details,
    })),
  }
}

function describeAction({ what, autoRebalance }: ChangeSteps): string {
  if (autoRebalance) return 'the ring rebalances itself'
  const { kind, subject, successor } = decodeChangeLabel(what)
  if (kind === 'leave' && successor === undefined) return `${subject} leaves the ring`
  const joiner = findJoiner(what)
  return joiner === undefined ? `the ${toNounPhrase(what)} runs` : `${joiner} joins the ring`
}

function findJoiner(what: string): string | undefined {
  const { kind, subject } = decodeChangeLabel(what)
  return kind === 'join' ? subject : undefined
}

function describeRequest({ what, request, autoRebalance }: ChangeSteps): string | undefined {
  if (autoRebalance)
    return `the voters made it, because the imbalance was above ${autoRebalance.rebalanceAbove}`
  if (request === undefined) return undefined
  const joiner = findJoiner(what)
  if (joiner !== undefined) return `${joiner} asked to join, and gossip passed that on`
  return request.by === undefined
    ? 'gossip passed it on'
    : `${request.by} submitted it, and gossip passed it on`
}

function explainAutoRebalance({ autoRebalance, before }: ChangeSteps): string | undefined {
  if (autoRebalance === undefined) return undefined
  const { rebalanceAbove, rebalancePause } = autoRebalance
  const rule =
    `The voters request a rebalance by themselves if a node owns more than ${rebalanceAbove} ` +
    'times its fair share of the keys (rebalanceAbove), and the ownership has not changed for ' +
    `${formatSeconds(rebalancePause)} (rebalancePause).`
  const balance = before?.balance?.measure === 'ownership' ? before.balance : undefined
  const fullest = before?.nodes.find(({ name }) => name === balance?.fullest)
  if (balance === undefined || fullest === undefined) return rule
  const ratio = `${balance.imbalance.toFixed(3)} times its fair share`
  return `${fullest.name} owned ${formatShare(getShownShare(fullest))} of the keys, ${ratio}. ${rule}`
}

function describeViews({ views }: ChangeSteps): string | undefined {
  return (
    views &&
    `before the vote, ${views.agreeing} of ${views.voters} voters gossiped the same requests`
  )
}

function describePlan({ votes }: ChangeSteps): string | undefined {
  if (votes === undefined || votes.verifiedBy.length === 0) return undefined
  const { verifiedBy, voters, proposedBy } = votes
  const turns = formatList(proposedBy.map((name) => `${name}'s`))
  return `${verifiedBy.length} of ${voters.length} did. It was ${turns} turn to propose`
}

function explainPlan({ votes, autoRebalance }: ChangeSteps): string | undefined {
  if (votes === undefined || votes.verifiedBy.length === 0) return undefined
  // The texts of an automatic rebalance go on to repeat step 1.
  const changes = autoRebalance && votes.why.length > 1 ? votes.why.slice(0, -1) : votes.why
  const plan = `${formatList(votes.verifiedBy)} computed the plan “${changes.join('; ')}”.`
  return votes.verifiedBy.length < votes.voters.length
    ? `${plan} Any voter may propose. It waits only for a majority, so the others may skip this step.`
    : `${plan} Any voter may propose.`
}

/** The epoch proves a majority, whereas the voters' reports arrive one by one. */
function describeRatification({ epoch, votes }: ChangeSteps): string | undefined {
  if (epoch === undefined) return undefined
  return votes !== undefined && votes.acceptedBy.length > votes.voters.length / 2
    ? `${formatList(votes.acceptedBy)} accepted it as epoch ${epoch}`
    : `it is the next ring, epoch ${epoch}`
}

function explainRatification({ votes }: ChangeSteps): string | undefined {
  if (votes === undefined) return undefined
  const { voters } = votes
  const needed = Math.floor(voters.length / 2) + 1
  return `The voters are the nodes that decide on the ring: ${formatList(voters)}. It takes ${needed} of them.`
}

function describeStreaming({ what, phase, streams = [], result }: ChangeSteps): string | undefined {
  // After a change of replication, a stream may only compare the ranges that its node already has.
  const receivers = decodeChangeLabel(what).kind === 'alter' ? [] : streams.map(({ node }) => node)
  if (result === undefined) {
    if (phase !== 'moving') return undefined
    if (receivers.length === 0) return 'ranges are passing to their new replicas'
    const fraction = streams.reduce((sum, each) => sum + each.fraction, 0) / streams.length
    return describeReceipt(receivers, `${formatShare(fraction, 0)} of `)
  }
  const joined = result.nodes.find(({ name, after }) => name === findJoiner(what) && after > 0)
  if (joined !== undefined)
    return `${joined.name} has received its ranges, and owns ${formatShare(joined.after)} of the keys`
  const names = [...new Set([...receivers, ...result.nodes.filter(hasGained).map(toName)])]
  return names.length > 0 ? describeReceipt(names, '') : `completed at epoch ${result.epoch}`
}

function describeReceipt(names: readonly string[], part: string): string {
  return names.length === 1
    ? `${formatList(names)} has received ${part}its new ranges`
    : `${formatList(names)} have received ${part}their new ranges`
}

function describeLoad({ what, before, result }: ChangeSteps): string | undefined {
  if (result === undefined || before === undefined) return undefined
  const givers = result.nodes.filter(hasHandedOver)
  const [first, ...others] = givers.toSorted((a, b) => (b.before ?? 0) - (a.before ?? 0))
  if (first === undefined) return 'in this change, no node gave up any keys'
  if (givers.every(({ after }) => after === 0))
    return `${formatList(givers.map(toName))} no longer ${others.length > 0 ? 'own' : 'owns'} any keys`
  const isJoin = findJoiner(what) !== undefined
  const owners = isJoin ? result.nodes.filter((node) => (node.before ?? 0) > 0) : givers
  const sum = (side: 'before' | 'after') => owners.reduce((all, node) => all + (node[side] ?? 0), 0)
  const fall = formatShare(1 - sum('after') / sum('before'), 0)
  const isOne = owners.length === 1
  const who = isJoin && !isOne ? 'the other nodes' : formatList(owners.map(toName))
  const keys = `${who} ${isOne ? 'owns' : 'own'} ${fall} fewer keys`
  // No figure for the bytes: a load may be ten seconds old, and may rise before it falls.
  return before.nodes.some(({ load }) => load !== null) ? `${keys}. Load follows later` : keys
}

function toName({ name }: OwnershipChange): string {
  return name
}
