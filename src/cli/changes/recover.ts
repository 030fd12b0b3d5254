/**
 * Implements `murmur cluster recover`, which lets the surviving nodes continue after a permanent
 * loss of quorum. It modifies the data directories of stopped agents. Without --yes it only shows
 * what would be lost.
 */
import { findMatchingNodes } from '../../gossip/member-status.ts'
import { formatList } from '../../base/text/format-list.ts'
import { toSentence } from '../../base/text/sentence.ts'
import { errorMessage } from '../../base/text/error-details.ts'
import { remoteCommand } from '../../base/text/message.ts'
import { escapeText } from '../../base/text/escape-text.ts'
import { readFile } from 'node:fs/promises'
import { openStoppedNode, type StoppedNode } from '../../agent/disk/offline-recovery.ts'
import { probeTcpPort } from '../../agent/net/tcp-probe.ts'
import {
  computeKeyspaceLosses,
  findAdoptionObstacle,
  recoverRing,
} from '../../cluster/changes/recovery/recovery.ts'
import { getLastKnownAddress } from '../../cluster/record/member-address.ts'
import { decodeRecord, type EncodedRecord } from '../../cluster/record/record-codec.ts'
import { getClusterId, getNodeName, formatNodeNames } from '../../cluster/record/record.ts'
import { CommandFailure, usageError } from '../failure.ts'
import { formatPaddedTable } from '../layout/table.ts'
import { writeFileAtomically } from '../text-files.ts'
import type { CommandContext } from '../command-context.ts'

/** How many lost members are tested with a TCP connection at once. */
const CONCURRENT_PROBES = 128

export interface RecoverOptions {
  readonly dataDir: string
  /** Names, host IDs or addresses, separated by commas. */
  readonly survivors?: string
  /** Path at which to write the recovery file for the other survivors. */
  readonly out?: string
  /** Path of a recovery file that was created on another survivor. */
  readonly use?: string
  readonly unfence?: true
  readonly yes?: true
}

/**
 * Creates the recovered ring record on the first survivor or, with --use, applies that record on
 * another survivor. With --unfence, undoes the effect of a recovery on a member that it removed.
 */
export async function recover(options: RecoverOptions, context: CommandContext): Promise<void> {
  const modes = [options.survivors, options.use, options.unfence]
  if (modes.filter((mode) => mode !== undefined).length !== 1)
    throw usageError(
      'Specify one of --survivors (on the first survivor), --use FILE (on each of the others) and --unfence.',
    )
  if (options.unfence && options.out !== undefined)
    throw usageError('--unfence writes no file. Omit --out.')
  if (options.survivors !== undefined && options.out === undefined)
    throw usageError(
      '--survivors needs --out FILE, for the recovery file that the other survivors use.',
    )
  const node = await openStoppedNode(options.dataDir)
  const print = (lines: readonly string[]): void => {
    context.out.write(`${lines.map(escapeText).join('\n')}\n`)
  }
  try {
    if (options.unfence) await unfence(node, options, print)
    else if (options.use === undefined) await createRecoveryRecord(node, options, print)
    else await applyRecoveryFile(node, options.use, print)
  } finally {
    await node.close()
  }
}

type LinePrinter = (lines: readonly string[]) => void

async function createRecoveryRecord(
  node: StoppedNode,
  options: RecoverOptions,
  print: LinePrinter,
): Promise<void> {
  const { record } = node
  const named = (options.survivors ?? '').split(',')
  const survivors = [...new Set(named.map((nameOrId) => resolveHostId(node, nameOrId)))]
  if (!survivors.includes(node.hostId)) {
    const name = getNodeName(record.record, node.hostId)
    throw usageError(`${options.dataDir} belongs to ${name}, which is missing from --survivors.`)
  }
  const recovery = recoverRing(record, survivors)
  if (recovery.kind === 'refused') {
    const next = node.isRemoved
      ? 'An earlier recovery has fenced this node. If that was a mistake, use --unfence instead.'
      : recovery.next
    throw new CommandFailure(`${toSentence(recovery.why)} ${next}`)
  }
  print(formatRecoveryPlan(record, recovery.lost))
  await requireNoAnswer(node, record, recovery.lost)
  if (options.yes !== true)
    throw new CommandFailure(
      'Nothing was changed. Repeat the command with --yes to accept this loss.',
    )
  const { out = '' } = options
  await writeFileAtomically(out, recovery.encoded.bytes).catch((error: unknown) => {
    throw new CommandFailure(
      `Cannot write ${out} (${errorMessage(error)}). Choose another path for --out.`,
    )
  })
  await node.replace(recovery.encoded)
  print([
    describeResult(recovery.encoded),
    survivors.length === 1
      ? 'Next: start its agent.'
      : `Next: copy ${out} to each of the other survivors and run ${remoteCommand('cluster recover --data-dir DIR --use', out).text} there. Then start all survivors.`,
    'Keep the data directories of all nodes, including the removed ones, until you have verified your data.',
  ])
}

/**
 * A member that runs would continue the old ring, and stop once it meets a survivor.
 * @throws {CommandFailure} if the last known address of a member in `lost` accepts connections
 */
async function requireNoAnswer(
  node: StoppedNode,
  { record }: EncodedRecord,
  lost: readonly string[],
): Promise<void> {
  const members = record.members
    .filter(({ hostId }) => lost.includes(hostId))
    .map((member) => ({
      name: member.name,
      address: getLastKnownAddress(member, node.lookUpAddress),
    }))
  for (let from = 0; from < members.length; from += CONCURRENT_PROBES) {
    const probed = members.slice(from, from + CONCURRENT_PROBES)
    const results = await Promise.all(probed.map(({ address }) => probeTcpPort(address)))
    const answering = probed.filter((_, i) => results[i] === 'open')
    if (answering.length === 0) continue
    const names = formatList(answering.map(({ name, address }) => `${name} at ${address}`))
    throw new CommandFailure(
      `Nothing was changed, because the recovery would remove members that still answer: ${names}. ` +
        'If the ring has lost its quorum, fix the network or the keyring between these hosts. ' +
        'To recover anyway, first stop those members. If another program has taken such an address, ' +
        'run this command without a network, for example with unshare -rn. Rehearse only on an isolated network.',
    )
  }
}

/** Lets a member start again after it has stopped because of a mistaken recovery. */
async function unfence(
  node: StoppedNode,
  options: RecoverOptions,
  print: LinePrinter,
): Promise<void> {
  const name = getNodeName(node.record.record, node.hostId)
  if (!node.isRemoved)
    throw new CommandFailure(`Nothing was changed: no recovery has fenced ${name}.`)
  print([
    `${name} has stopped because a recovery continued ring ${formatRingId(node.record)} without it.`,
    'First stop all nodes of the recovered ring for good. Otherwise both rings would accept writes and grant locks.',
    'Writes that only the recovered ring has accepted are lost.',
  ])
  if (options.yes !== true)
    throw new CommandFailure(
      `Nothing was changed. Repeat the command with --yes to return ${name} to its ring.`,
    )
  await node.unfence()
  print([`Unfenced ${name}. Next: do the same on the other fenced members, and start them all.`])
}

async function applyRecoveryFile(
  node: StoppedNode,
  path: string,
  print: LinePrinter,
): Promise<void> {
  const bytes = await readFile(path).catch((error: unknown) => {
    throw new CommandFailure(`Cannot read ${path} (${errorMessage(error)}).`)
  })
  const encoded = decodeRecord(new Uint8Array(bytes))
  if (encoded === undefined)
    throw new CommandFailure(
      `${path} is not a recovery file. Use an exact copy of the file that --out wrote.`,
    )
  const rejection = findAdoptionObstacle(node.record, encoded, node.hostId)
  if (rejection !== undefined)
    throw new CommandFailure(`${toSentence(rejection.why)} ${rejection.next}`)
  const lost = encoded.record.members.filter(({ state }) => state === 'lost')
  await requireNoAnswer(
    node,
    encoded,
    lost.map(({ hostId }) => hostId),
  )
  await node.replace(encoded)
  print([describeResult(encoded)])
}

function describeResult(encoded: EncodedRecord): string {
  return `Recovered: this node is now at epoch ${encoded.record.epoch} of ring ${formatRingId(encoded)}.`
}

function formatRecoveryPlan({ record, digest }: EncodedRecord, lost: readonly string[]): string[] {
  const names = formatNodeNames(record, lost)
  const rows = computeKeyspaceLosses(record, lost).map((loss) =>
    [loss.keyspace, loss.ranges, loss.withoutReplica, loss.withoutQuorum].map(String),
  )
  const head = ['Keyspace', 'Ranges', 'All replicas lost', 'Quorum lost']
  return [
    `Ring ${formatRingId({ record, digest })} at epoch ${record.epoch}.`,
    `Nodes to remove permanently: ${names}. They can never rejoin this ring.`,
    ...(record.moves.length === 0 ? [] : [`Range movements to roll back: ${record.moves.length}.`]),
    ...(rows.length === 0 ? [] : ['', ...formatPaddedTable([head, ...rows]), '']),
    'Writes that reached only the removed nodes are lost.',
  ]
}

function resolveHostId(node: StoppedNode, reference: string): string {
  const members = node.record.record.members.map((member) => {
    const { hostId, name } = member
    return { hostId, name, address: getLastKnownAddress(member, node.lookUpAddress) }
  })
  const found = findMatchingNodes(members, reference.trim())
  const [only] = found
  if (only !== undefined && found.length === 1) return only.hostId
  if (only !== undefined) {
    const ids = found.map(({ hostId, address }) => `${hostId} at ${address}`).join(', ')
    throw usageError(
      `${found.length} members match ${reference}. Specify one by its host ID: ${ids}.`,
    )
  }
  const names = members.map(({ name }) => name).join(', ')
  throw usageError(`No member matches ${reference}. The members are ${names}.`)
}

function formatRingId({ record, digest }: Pick<EncodedRecord, 'record' | 'digest'>): string {
  return getClusterId(record, digest).slice(0, 12)
}
