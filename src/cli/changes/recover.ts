/**
 * `murmur cluster recover`: lets survivors go on after a majority is lost for good. It changes the data
 * directories of stopped agents, and without --yes only says what would be given up.
 */
import { listed } from '../../base/listed.js'
import { sentence } from '../../base/sentence.js'
import { errorText } from '../../base/thrown.js'
import { shellWord } from '../../base/shell-word.js'
import { shown } from '../../base/shown.js'
import { readFile } from 'node:fs/promises'
import { openStopped, type StoppedNode } from '../../agent/disk/recovering.js'
import { knockAt } from '../../agent/net/knock.js'
import {
  givenUp,
  mayAdopt,
  recoverRing,
  type KeyspaceLoss,
} from '../../cluster/changes/recovery.js'
import { decodeRecord, type EncodedRecord } from '../../cluster/record/record-bytes.js'
import { clusterIdOf, nameIn, namesIn } from '../../cluster/record/record.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { tableLines } from '../layout/table.js'
import { writeWhole } from '../text.js'
import type { CommandContext } from '../command-context.js'

/** Most members to which a connection is tried before they are given up. */
const KNOCKS = 32

export interface RecoverOptions {
  readonly dataDir: string
  /** Names or host ids, separated by commas. */
  readonly survivors?: string
  /** Where the record goes that the other survivors need. */
  readonly out?: string
  /** A record that was made on another survivor. */
  readonly use?: string
  readonly yes?: true
}

/** Makes the record of the survivors on the first of them, or with --use takes it on another one. */
export async function recover(options: RecoverOptions, context: CommandContext): Promise<void> {
  if ((options.survivors === undefined) === (options.use === undefined))
    throw wrongUse('Give --survivors on the first survivor, and --use FILE on each other one.')
  if (options.survivors !== undefined && options.out === undefined)
    throw wrongUse('Give --out FILE too: the other survivors need the record that is made.')
  const node = await openStopped(options.dataDir)
  const say = (lines: readonly string[]): void => {
    context.out.write(`${lines.map(shown).join('\n')}\n`)
  }
  try {
    if (options.use === undefined) await makeRecord(node, options, say)
    else await useRecord(node, options.use, say)
  } finally {
    await node.close()
  }
}

type Say = (lines: readonly string[]) => void

async function makeRecord(node: StoppedNode, options: RecoverOptions, say: Say): Promise<void> {
  const { record } = node
  const named = (options.survivors ?? '').split(',')
  const survivors = [...new Set(named.map((called) => idOf(record, called)))]
  if (!survivors.includes(node.hostId)) {
    const name = nameIn(record.record, node.hostId)
    throw wrongUse(`${options.dataDir} is that of ${name}, which is none of the survivors: add it.`)
  }
  const made = recoverRing(record, survivors)
  if (made.kind === 'refused') throw new CommandFailure(`${sentence(made.why)} ${made.next}`)
  say(recoveryLines(record, made.lost))
  const running = await answering(record, made.lost)
  if (running.length > 0)
    say([
      `Take care: ${listed(running)} ${running.length === 1 ? 'runs' : 'run'}, and would go on in the old ring, beside this one. Mend the network ` +
        'or the keyring between these hosts instead, or stop them for good first.',
    ])
  const { out = '' } = options
  if (options.yes !== true)
    throw new CommandFailure(
      running.length > 0
        ? `Nothing was changed: recover nothing as long as ${listed(running, 'or')} runs.`
        : 'Nothing was changed: repeat it with --yes to give all that up.',
    )
  await writeWhole(out, made.sealed.bytes).catch((thrown: unknown) => {
    throw new CommandFailure(`${out} cannot be written (${errorText(thrown)}): give another --out.`)
  })
  await node.replace(made.sealed)
  say([
    `This node continues at epoch ${made.sealed.record.epoch} of the ring ` +
      `${idText(made.sealed)}.`,
    survivors.length === 1
      ? 'Next: start its agent.'
      : `Next: copy ${out} to each other survivor, and run there murmur cluster recover --data-dir DIR --use ${shellWord(out)}. Then start them all.`,
    'Keep the data directories of all nodes, also of those given up, until you have checked your rows.',
  ])
}

/** Members that are to be given up, and take connections. */
async function answering({ record }: EncodedRecord, lost: readonly string[]): Promise<string[]> {
  const asked = record.members.filter(({ hostId }) => lost.includes(hostId)).slice(0, KNOCKS)
  const found = await Promise.all(
    asked.map(async ({ name, address }) => ((await knockAt(address)) === 'open' ? [name] : [])),
  )
  return found.flat()
}

async function useRecord(node: StoppedNode, path: string, say: Say): Promise<void> {
  const bytes = await readFile(path).catch((thrown: unknown) => {
    throw new CommandFailure(`${path} cannot be read (${errorText(thrown)}).`)
  })
  const sealed = decodeRecord(new Uint8Array(bytes))
  if (sealed === undefined)
    throw new CommandFailure(`${path} is no record: copy what --out wrote, byte for byte.`)
  const refused = mayAdopt(node.record, sealed, node.hostId)
  if (refused !== undefined) throw new CommandFailure(`${sentence(refused.why)} ${refused.next}`)
  await node.replace(sealed)
  say([`This node continues at epoch ${sealed.record.epoch} of the ring ${idText(sealed)}.`])
}

function recoveryLines({ record, digest }: EncodedRecord, lost: readonly string[]): string[] {
  const names = namesIn(record, lost)
  const rows = givenUp(record, lost).map(({ keyspace, ranges, gone, thin }: KeyspaceLoss) => [
    ...[keyspace, String(ranges), String(gone), String(thin)],
  ])
  const head = ['Keyspace', 'Ranges', 'No copy left', 'No majority left']
  return [
    `Ring ${idText({ record, digest })} at epoch ${record.epoch}.`,
    `Given up for good: ${names}. If they come back, they belong to another ring.`,
    ...(record.moves.length === 0
      ? []
      : [`Undone: ${record.moves.length} movements that were under way.`]),
    ...(rows.length === 0 ? [] : ['', ...tableLines([head, ...rows]), '']),
    'Writes that only those nodes had are lost.',
  ]
}

function idOf({ record }: EncodedRecord, called: string): string {
  const found = record.members.filter(({ name, hostId }) => [name, hostId].includes(called.trim()))
  const [only] = found
  if (only !== undefined && found.length === 1) return only.hostId
  if (only !== undefined) {
    const ids = found.map(({ hostId, address }) => `${hostId} at ${address}`).join(', ')
    throw wrongUse(
      `${found.length} members are called ${called}. Give the host id of the one that is meant: ${ids}.`,
    )
  }
  const names = record.members.map(({ name }) => name).join(', ')
  throw wrongUse(`${found.length} members are called ${called}: there are ${names}.`)
}

function idText({ record, digest }: Pick<EncodedRecord, 'record' | 'digest'>): string {
  return clusterIdOf(record, digest).slice(0, 12)
}
