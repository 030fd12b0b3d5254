/**
 * Findings about the progress of enabling encryption or rotating a key: the next step, and the
 * nodes that are not ready for it. A cluster without any keyring has no findings.
 */
import { SAFE_STOP_COMMAND, waitStep, type AdvisedStep } from '../../../base/text/advice.ts'
import { formatList } from '../../../base/text/format-list.ts'
import { msg, setting, type MessageText } from '../../../base/text/message.ts'
import { isFailedGossipOnly } from '../../../gossip/gossip-only.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { isApplicationHost } from '../../../gossip/role.ts'
import type { GossipView, MemberView } from '../../../gossip/view.ts'
import type { RecordMember } from '../../../cluster/record/record.ts'
import {
  findEncryptionState,
  MAX_KEY_ID,
  type EncryptionState,
} from '../../../reports/metadata/encryption-metadata.ts'
import { createFinding, type Finding } from '../../../reports/finding.ts'
import { withVerb } from '../../../reports/findings/definition.ts'
import type { AwaitedNodes, RotationStage } from '../../../reports/findings/security-findings.ts'

/** What the diagnosing agent knows about its own keyring. Gossip does not carry it. */
export interface LocalKeyring {
  /** Whether the keyring is in the data directory, where the agent rotates its keys by itself. */
  readonly hasManagedKeyring?: boolean | undefined
}

interface NodeEncryption extends EncryptionState {
  readonly hostId: HostId
  readonly name: string
  readonly isDown: boolean
  readonly isHost: boolean
  /** Whether the node is known to rotate its keys by itself. Only the diagnosing agent can be. */
  readonly isManaged: boolean
  /**
   * No metadata has been received from the node since this agent started. It may have any keys, and
   * is treated as having none.
   */
  readonly isUnknown: boolean
}

/** Returns the steps to restart a running member with different flags. */
type RestartAdvisor = (
  node: Pick<NodeEncryption, 'hostId' | 'name'>,
  flags: string[],
) => readonly AdvisedStep[]

/** The modes in rollout order. Nodes that are two steps apart cannot communicate. */
const ROLLOUT_MODES = ['off', 'accept', 'prefer', 'require']

/** The steps to the next mode, once all nodes have a keyring. A flag overrides the keyring file. */
function adviseModeSwitch(mode: string): MessageText[] {
  return [
    `On one node at a time, change the first line of the keyring to \`encryption ${mode}\``,
    msg`Restart a node that has ${setting('encryption')} with the new mode instead. To stop it
      safely, run ${SAFE_STOP_COMMAND} on its host. If the ring has no spare node, stop it directly:
      requests fail until it is back`,
  ]
}

/**
 * @param ring the ring members. One that has left gossip, or has not been seen since startup, will
 *   come back with its old keys.
 */
export function checkEncryptionRollout(
  { members, hasManagedKeyring = false }: Pick<GossipView, 'members'> & LocalKeyring,
  ring: readonly Pick<RecordMember, 'hostId' | 'name'>[] = [],
  adviseRestart: RestartAdvisor = ({ name }, flags) => [{ do: 'restart', node: name, flags }],
): Finding[] {
  const inRing = new Set(ring.map(({ hostId }) => hostId))
  const seenHosts = new Set(members.map(({ hostId }) => hostId))
  const all = [
    ...members
      .filter((member) => !isFailedGossipOnly(member))
      .filter(({ gone, hostId }) => gone === null || inRing.has(hostId))
      .map((member) => describeNode(member, member.self && hasManagedKeyring)),
    ...ring
      .filter(({ hostId }) => !seenHosts.has(hostId))
      .map(({ hostId, name }) =>
        describeNode({ hostId, name, role: 'storing', liveness: 'down', facts: [] }),
      ),
  ]
  const live = all.filter(({ isDown }) => !isDown)
  if (live.every(({ mode }) => mode === 'off')) return []
  return [...checkPartialEncryption(live, all, adviseRestart), ...checkKeyRotation(live, all)]
}

function describeNode(
  member: Pick<MemberView, 'hostId' | 'name' | 'role' | 'liveness' | 'facts'>,
  isManaged = false,
): NodeEncryption {
  const { hostId, name, liveness, facts } = member
  const status = { isDown: liveness === 'down', isUnknown: facts.length === 0 }
  return {
    hostId,
    name,
    isManaged,
    isHost: isApplicationHost(member),
    ...status,
    ...findEncryptionState(facts),
  }
}

function checkPartialEncryption(
  live: readonly NodeEncryption[],
  all: readonly NodeEncryption[],
  adviseRestart: RestartAdvisor,
): Finding[] {
  const lowestRank = ROLLOUT_MODES.findIndex((mode) => live.some((node) => node.mode === mode))
  const rank = ({ mode }: NodeEncryption): number => ROLLOUT_MODES.indexOf(mode)
  const behind = live.filter((node) => rank(node) === lowestRank)
  const [first] = behind
  if (first === undefined || first.mode === 'require') return []
  const evidence = { mode: first.mode, nodes: getNames(behind) }
  const nextMode = ROLLOUT_MODES[lowestRank + 1] ?? 'require'
  const tooFarAhead = live.find((node) => rank(node) >= lowestRank + 2)
  if (tooFarAhead !== undefined) {
    const tooFar = { name: tooFarAhead.name, mode: tooFarAhead.mode }
    const revertAdvice = `Set ${tooFarAhead.name} back to mode ${nextMode} until all other nodes are in that mode`
    return [createFinding('encryption.partial', { ...evidence, tooFar }, [revertAdvice])]
  }
  const unready = all.filter((node) => node.isDown && rank(node) < lowestRank)
  if (unready.length > 0)
    return [
      createFinding(
        'encryption.partial',
        { ...evidence, ...describeAwaitedNodes(unready) },
        adviseStartFirst(unready),
      ),
    ]
  const steps =
    first.mode === 'off'
      ? adviseFirstKeyring(first, live, adviseRestart)
      : adviseModeSwitch(nextMode)
  return [createFinding('encryption.partial', evidence, steps)]
}

/** Advises on one node at a time. The finding then names the next. */
function adviseFirstKeyring(
  node: NodeEncryption,
  live: readonly NodeEncryption[],
  adviseRestart: RestartAdvisor,
): AdvisedStep[] {
  const from = live.find(({ mode }) => mode !== 'off')?.name ?? ''
  const flags = ['--keyring', 'FILE', '--encryption', 'accept']
  return [{ do: 'copy keyring', from, to: [node.name] }, ...adviseRestart(node, flags)]
}

/**
 * Members that are down will come back with their old keyring, so the others must not take a step
 * that would lock them out.
 */
function adviseStartFirst(downNodes: readonly NodeEncryption[]): AdvisedStep[] {
  const nodes = getNames(downNodes)
  return [
    { do: 'start', nodes },
    {
      do: 'wait',
      for: `do not change any keyring or encryption mode until ${withVerb(nodes)} back`,
    },
  ]
}

function describeAwaitedNodes(downNodes: readonly NodeEncryption[]): AwaitedNodes {
  return { down: getNames(downNodes), isUncertain: downNodes.some(({ isUnknown }) => isUnknown) }
}

function checkKeyRotation(
  live: readonly NodeEncryption[],
  all: readonly NodeEncryption[],
): Finding[] {
  const nodesWithKeys = live.filter(({ keys }) => keys.length > 0)
  const [newest, ...older] = sortKeysNewestFirst([
    ...new Set(nodesWithKeys.flatMap(({ keys }) => keys)),
  ])
  if (newest === undefined || older.length === 0) return []
  // An application host with other keys harms only itself, and reports that itself.
  const mismatch = checkKeyMismatch(nodesWithKeys.filter(({ isHost }) => !isHost))
  return mismatch ?? [createRotationFinding(newest, older, nodesWithKeys, all)]
}

/** Key IDs increase with each key, and wrap around after the maximum. */
function sortKeysNewestFirst(keys: readonly string[]): string[] {
  const hasWrapped = keys.some((key) => parseKeyId(key) === MAX_KEY_ID)
  const getRank = (id: number): number => (hasWrapped && id < MAX_KEY_ID / 2 ? id + MAX_KEY_ID : id)
  return keys.toSorted((a, b) => getRank(parseKeyId(b)) - getRank(parseKeyId(a)))
}

/**
 * Reports nodes whose keys do not match. Advises copying the keyring that conflicts with the fewest
 * nodes, or on a tie the one with more keys.
 */
function checkKeyMismatch(nodesWithKeys: readonly NodeEncryption[]): Finding[] | undefined {
  const findNodesMissingKey = ({ keys: [activeKey = ''] }: NodeEncryption): NodeEncryption[] =>
    nodesWithKeys.filter(({ keys }) => !keys.includes(activeKey))
  const isolated = nodesWithKeys.find((node) => findNodesMissingKey(node).length > 0)
  if (isolated === undefined) return undefined
  const findConflicting = (from: NodeEncryption): NodeEncryption[] =>
    nodesWithKeys.filter(
      (node) =>
        findNodesMissingKey(from).includes(node) || findNodesMissingKey(node).includes(from),
    )
  const [best = isolated] = [...nodesWithKeys].sort(
    (a, b) =>
      findConflicting(a).length - findConflicting(b).length || b.keys.length - a.keys.length,
  )
  const evidence = {
    node: isolated.name,
    key: isolated.keys[0] ?? '',
    missingOn: getNames(findNodesMissingKey(isolated)),
  }
  const copyKeyringStep: AdvisedStep = {
    do: 'copy keyring',
    from: best.name,
    to: findConflicting(best).map(({ name }) => name),
  }
  return [createFinding('key.unknown', evidence, [copyKeyringStep])]
}

/**
 * Reports the next stage of a rotation: add the new key everywhere, encrypt with it everywhere,
 * then remove the old key everywhere.
 */
function createRotationFinding(
  newest: string,
  older: readonly string[],
  nodesWithKeys: readonly NodeEncryption[],
  all: readonly NodeEncryption[],
): Finding {
  const keyId = parseKeyId(newest)
  const oldKeyIds = older.map(parseKeyId)
  const managed = nodesWithKeys.find(({ isManaged }) => isManaged)
  /** Advises `steps`, unless a node that is down would be cut off by them. */
  const report = (
    stage: RotationStage,
    steps: readonly (AdvisedStep | string)[],
    isReady: (keys: readonly string[]) => boolean,
  ): Finding => {
    const unready = all.filter(({ isDown, keys }) => isDown && !isReady(keys))
    return unready.length === 0
      ? createFinding('key.rotation', stage, steps)
      : createFinding(
          'key.rotation',
          { ...stage, ...describeAwaitedNodes(unready) },
          adviseStartFirst(unready),
        )
  }
  const nodesWithoutKey = getNames(nodesWithKeys.filter(({ keys }) => !keys.includes(newest)))
  if (nodesWithoutKey.length > 0) {
    const addKeyAdvice = `Add key ${keyId} as the last line of the keyring on ${formatList(nodesWithoutKey)}. No agent may encrypt with it before that`
    // Each host may have generated its own new key, and a keyring with a duplicate ID is rejected.
    const from = nodesWithKeys.find(({ keys }) => keys.includes(newest))?.name ?? ''
    const copyKeyringStep = { do: 'copy keyring', from, to: nodesWithoutKey } as const
    const stage = { stage: 'distribute', keyId, pending: nodesWithoutKey } as const
    if (managed !== undefined) {
      // Only an agent with a managed keyring offers its new key to the others.
      const awaited = managed.keys.includes(newest) ? nodesWithoutKey : [from]
      return createFinding('key.rotation', stage, adviseWaitForRotation(awaited))
    }
    return createFinding('key.rotation', stage, [
      oldKeyIds.includes(keyId) ? copyKeyringStep : addKeyAdvice,
    ])
  }
  const pending = getNames(nodesWithKeys.filter(({ keys: [activeKey] }) => activeKey !== newest))
  if (pending.length > 0)
    return report(
      { stage: 'activate', keyId, pending },
      managed
        ? adviseWaitForRotation(pending)
        : [`Move key ${keyId} above the other keys in the keyring on ${formatList(pending)}`],
      (keys) => keys.includes(newest),
    )
  // A node that does not encrypt with the new key yet would be cut off once the old key is gone.
  return report(
    { stage: 'retire', keyId, oldKeyIds },
    managed
      ? adviseWaitForRotation(getNames(nodesWithKeys.filter(({ keys }) => keys.length > 1)))
      : [`Remove key ${oldKeyIds.join(', ')} from all keyrings`],
    ([activeKey]) => activeKey === newest,
  )
}

/** An awaited node may have a keyring that the operator manages. Its own doctor then has the edit. */
function adviseWaitForRotation([awaited = '']: readonly string[]): AdvisedStep[] {
  return [
    waitStep('the agents finish the rotation by themselves'),
    { do: 'run', argv: ['murmur', 'key', 'status'], on: awaited, when: 'late' },
  ]
}

function parseKeyId(key: string): number {
  return Number(key.split(':')[0])
}

function getNames(nodes: readonly NodeEncryption[]): string[] {
  return nodes.map(({ name }) => name)
}
