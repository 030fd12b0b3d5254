/**
 * Findings about the progress of enabling encryption or rotating a key: the next step, and the
 * nodes that are not ready for it. A cluster without any keyring has no findings.
 */
import type { AdvisedStep } from '../../base/advice.js'
import { listed } from '../../base/listed.js'
import { msg, remoteCommand, setting, type MessageText } from '../../base/message.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import type { RecordMember } from '../record/record.js'
import { encryptionIn, LAST_KEY_ID, type EncryptionSaid } from './encryption-fact.js'
import { createFinding, type Finding } from './finding.js'
import { withVerb } from './findings/definition.js'
import type { AwaitedNodes, RotationStage } from './findings/security-findings.js'

interface Node extends EncryptionSaid {
  readonly hostId: HostId
  readonly name: string
  readonly isDown: boolean
  /**
   * No metadata has been received from the node since this agent started. It may have any keys, and
   * is treated as having none.
   */
  readonly isUnheard: boolean
}

/** Returns the steps to restart a running member with different flags. */
type Restarting = (node: Pick<Node, 'hostId' | 'name'>, flags: string[]) => readonly AdvisedStep[]

/** The modes in rollout order. Nodes that are two steps apart cannot communicate. */
const MODES = ['off', 'accept', 'prefer', 'require']

/** The steps to the next mode, once all nodes have a keyring. A flag overrides the keyring file. */
function switchMode(mode: string): MessageText[] {
  return [
    `On one node at a time, change the first line of the keyring to \`encryption ${mode}\``,
    msg`Restart a node that has ${setting('encryption')} with the new mode instead, once
      ${remoteCommand('drain --check')} on its host reports that it is safe to stop. If the ring has
      no spare node, requests fail until it is back`,
  ]
}

/**
 * @param ring the ring members. One that has left gossip, or has not been seen since startup, will
 *   come back with its old keys.
 */
export function encryptionFindings(
  { members }: Pick<GossipView, 'members'>,
  ring: readonly Pick<RecordMember, 'hostId' | 'name'>[] = [],
  restarting: Restarting = ({ name }, flags) => [{ do: 'restart', node: name, flags }],
): Finding[] {
  const inRing = new Set(ring.map(({ hostId }) => hostId))
  const met = new Set(members.map(({ hostId }) => hostId))
  const all = [
    ...members.filter(({ gone, hostId }) => gone === null || inRing.has(hostId)).map(nodeOf),
    ...ring
      .filter(({ hostId }) => !met.has(hostId))
      .map(({ hostId, name }) => nodeOf({ hostId, name, liveness: 'down', facts: [] })),
  ]
  const here = all.filter(({ isDown }) => !isDown)
  if (here.every(({ mode }) => mode === 'off')) return []
  return [...partly(here, all, restarting), ...rotation(here, all)]
}

function nodeOf(member: Pick<MemberView, 'hostId' | 'name' | 'liveness' | 'facts'>): Node {
  const { hostId, name, liveness, facts } = member
  const seen = { isDown: liveness === 'down', isUnheard: facts.length === 0 }
  return { hostId, name, ...seen, ...encryptionIn(facts) }
}

function partly(here: readonly Node[], all: readonly Node[], restarting: Restarting): Finding[] {
  const least = MODES.findIndex((mode) => here.some((node) => node.mode === mode))
  const rank = ({ mode }: Node): number => MODES.indexOf(mode)
  const behind = here.filter((node) => rank(node) === least)
  const [first] = behind
  if (first === undefined || first.mode === 'require') return []
  const evidence = { mode: first.mode, nodes: namesOf(behind) }
  const nextMode = MODES[least + 1] ?? 'require'
  const deaf = here.find((node) => rank(node) >= least + 2)
  if (deaf !== undefined) {
    const tooFar = { name: deaf.name, mode: deaf.mode }
    const back = `Set ${deaf.name} back to mode ${nextMode} until all other nodes are in that mode`
    return [createFinding('encryption.partial', { ...evidence, tooFar }, [back])]
  }
  const unready = all.filter((node) => node.isDown && rank(node) < least)
  if (unready.length > 0)
    return [
      createFinding(
        'encryption.partial',
        { ...evidence, ...awaited(unready) },
        startFirst(unready),
      ),
    ]
  const steps = first.mode === 'off' ? keying(first, here, restarting) : switchMode(nextMode)
  return [createFinding('encryption.partial', evidence, steps)]
}

/** Advises on one node at a time. The finding then names the next. */
function keying(node: Node, here: readonly Node[], restarting: Restarting): AdvisedStep[] {
  const from = here.find(({ mode }) => mode !== 'off')?.name ?? ''
  const flags = ['--keyring', 'FILE', '--encryption', 'accept']
  return [{ do: 'copy keyring', from, to: [node.name] }, ...restarting(node, flags)]
}

/**
 * Members that are down will come back with their old keyring, so the others must not take a step
 * that would lock them out.
 */
function startFirst(away: readonly Node[]): AdvisedStep[] {
  const nodes = namesOf(away)
  return [
    { do: 'start', nodes },
    {
      do: 'wait',
      for: `do not change any keyring or encryption mode until ${withVerb(nodes)} back`,
    },
  ]
}

function awaited(away: readonly Node[]): AwaitedNodes {
  return { down: namesOf(away), isUncertain: away.some(({ isUnheard }) => isUnheard) }
}

function rotation(here: readonly Node[], all: readonly Node[]): Finding[] {
  const keyed = here.filter(({ keys }) => keys.length > 0)
  const [newest, ...older] = newestFirst([...new Set(keyed.flatMap(({ keys }) => keys))])
  if (newest === undefined || older.length === 0) return []
  return apartIn(keyed) ?? [nextOf(newest, older, keyed, all)]
}

/** Key IDs increase with each key, and wrap around after the maximum. */
function newestFirst(keys: readonly string[]): string[] {
  const isRound = keys.some((key) => idOf(key) === LAST_KEY_ID)
  const rankOf = (id: number): number => (isRound && id < LAST_KEY_ID / 2 ? id + LAST_KEY_ID : id)
  return keys.toSorted((a, b) => rankOf(idOf(b)) - rankOf(idOf(a)))
}

/**
 * Reports nodes whose keys do not match. Advises copying the keyring that conflicts with the fewest
 * nodes, or on a tie the one with more keys.
 */
function apartIn(keyed: readonly Node[]): Finding[] | undefined {
  const deafTo = ({ keys: [seals = ''] }: Node): Node[] =>
    keyed.filter(({ keys }) => !keys.includes(seals))
  const unheard = keyed.find((node) => deafTo(node).length > 0)
  if (unheard === undefined) return undefined
  const changed = (from: Node): Node[] =>
    keyed.filter((node) => deafTo(from).includes(node) || deafTo(node).includes(from))
  const [best = unheard] = [...keyed].sort(
    (a, b) => changed(a).length - changed(b).length || b.keys.length - a.keys.length,
  )
  const evidence = {
    node: unheard.name,
    key: unheard.keys[0] ?? '',
    missingOn: namesOf(deafTo(unheard)),
  }
  const copy: AdvisedStep = {
    do: 'copy keyring',
    from: best.name,
    to: changed(best).map(({ name }) => name),
  }
  return [createFinding('key.unknown', evidence, [copy])]
}

/**
 * Reports the next stage of a rotation: add the new key everywhere, encrypt with it everywhere,
 * then remove the old key everywhere.
 */
function nextOf(
  newest: string,
  older: readonly string[],
  keyed: readonly Node[],
  all: readonly Node[],
): Finding {
  const [keyId, oldKeyIds] = [idOf(newest), older.map(idOf)]
  /** Advises `step`, unless a node that is down would be cut off by it. */
  const report = (
    stage: RotationStage,
    step: string,
    isReady: (keys: readonly string[]) => boolean,
  ): Finding => {
    const unready = all.filter(({ isDown, keys }) => isDown && !isReady(keys))
    return unready.length === 0
      ? createFinding('key.rotation', stage, [step])
      : createFinding('key.rotation', { ...stage, ...awaited(unready) }, startFirst(unready))
  }
  const without = namesOf(keyed.filter(({ keys }) => !keys.includes(newest)))
  if (without.length > 0) {
    const add = `Add key ${keyId} as the last line of the keyring on ${listed(without)}. No agent may encrypt with it before that`
    // Each host may have generated its own new key, and a keyring with a duplicate ID is rejected.
    const from = keyed.find(({ keys }) => keys.includes(newest))?.name ?? ''
    const copy = { do: 'copy keyring', from, to: without } as const
    const stage = { stage: 'distribute', keyId, pending: without } as const
    return createFinding('key.rotation', stage, [oldKeyIds.includes(keyId) ? copy : add])
  }
  const pending = namesOf(keyed.filter(({ keys: [seals] }) => seals !== newest))
  if (pending.length > 0)
    return report(
      { stage: 'activate', keyId, pending },
      `Move key ${keyId} above the other keys in the keyring on ${listed(pending)}`,
      (keys) => keys.includes(newest),
    )
  // A node that does not encrypt with the new key yet would be cut off once the old key is gone.
  return report(
    { stage: 'retire', keyId, oldKeyIds },
    `Remove key ${oldKeyIds.join(', ')} from all keyrings`,
    ([seals]) => seals === newest,
  )
}

function idOf(key: string): number {
  return Number(key.split(':')[0])
}

function namesOf(nodes: readonly Node[]): string[] {
  return nodes.map(({ name }) => name)
}
