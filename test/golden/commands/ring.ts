/** Bootstraps, changes and prints the ring. Examples: `bootstrap a b c`, `request a remove c`. */
import { assertDefined } from '../../../src/base/assert.ts'
import type { RingChange } from '../../../src/cluster/change-request.ts'
import { getNodeName, type RingRecord } from '../../../src/cluster/record/record.ts'
import { simpleStrategy } from '../../../src/ring/replication.ts'
import { requireArgument, splitArguments, type Command } from '../command.ts'
import type { Scene } from '../scene.ts'

/** Long enough to bootstrap a ring, and for its gossip to subside. */
const BOOTSTRAP_MS = 10_000

export const bootstrap: Command = {
  name: 'bootstrap',
  usage: 'bootstrap NODE...',
  description: 'starts the first nodes, and waits ten seconds while they bootstrap a ring',
  run(scene, labels) {
    scene.bootstrapExpect = labels.length
    const hosts = labels.map((label) => scene.add(label))
    for (const host of hosts) scene.world.start(host, scene.world.seedsOf(host))
    scene.world.run(BOOTSTRAP_MS)
    scene.takeOutput()
    return [describeRing(getRecord(scene, labels[0]))]
  },
}

export const request: Command = {
  name: 'request',
  usage: 'request NODE CHANGE',
  description:
    'submits `create KEYSPACE REPLICAS`, `decommission NODE`, `remove NODE` or `cancel` (of the movement)',
  run(scene, [label, ...words]) {
    const host = scene.host(requireArgument(label, 'a node'))
    const change = parseChange(scene, getRecord(scene, label), words)
    scene.world.sendCommand(host, { kind: 'intend', change })
    return scene.takeOutput()
  },
}

function parseChange(
  scene: Scene,
  record: RingRecord,
  [kind, subject, replicas]: readonly string[],
): RingChange {
  const getHostId = (): string => scene.host(requireArgument(subject, 'a node')).hostId
  switch (kind) {
    case 'create':
      return {
        kind,
        name: requireArgument(subject, 'a keyspace'),
        replication: simpleStrategy(Number(replicas)),
      }
    case 'decommission':
      return { kind: 'leave', hostId: getHostId(), force: false }
    case 'remove':
      return { kind, hostIds: [getHostId()], loseData: false }
    case 'cancel':
      return { kind, move: requireArgument(record.moves[0]?.id, 'a movement') }
    default:
      throw new Error(`there is no change ${kind}`)
  }
}

export const streamed: Command = {
  name: 'streamed',
  usage: 'streamed NODE...',
  description: 'reports that the nodes have streamed the ranges that they gain',
  run(scene, labels) {
    for (const host of labels.map((label) => scene.host(label))) {
      const streams = host.node?.ringView().copies ?? []
      if (streams.length === 0) throw new Error(`there is no stream to ${host.name}`)
      for (const { move } of streams) scene.world.sendCommand(host, { kind: 'copied', move })
    }
    return scene.takeOutput()
  },
}

export const recover: Command = {
  name: 'recover',
  usage: 'recover NODE without NODE...',
  description: 'starts an online recovery from the loss of these nodes',
  run(scene, args) {
    const [[label], lostLabels] = splitArguments(args, 'without')
    const lost = lostLabels.map((each) => scene.host(each).hostId)
    const host = scene.host(requireArgument(label, 'a node'))
    scene.world.sendCommand(host, { kind: 'recover', lost, datacenters: [] })
    return scene.takeOutput()
  },
}

export const ring: Command = {
  name: 'ring',
  usage: 'ring NODE...',
  description: 'prints the ring record of these nodes',
  run: (scene, labels) =>
    labels.map((label) => `${label}: ${describeRing(getRecord(scene, label))}`),
}

function getRecord(scene: Scene, label: string | undefined): RingRecord {
  const record = scene.host(requireArgument(label, 'a node')).node?.record?.record
  if (record === undefined) throw new Error(`there is no ring on ${label}`)
  return record
}

function describeRing(record: RingRecord): string {
  const { epoch, members, keyspaces, moves } = record
  const { voters, before: previousVoters } = assertDefined(record.locks, 'the lock voters')
  const listNames = (hostIds: readonly string[]): string =>
    hostIds
      .map((hostId) => getNodeName(record, hostId))
      .sort()
      .join(', ')
  const states = members.map(({ name, state }) =>
    state === 'normal' ? name : `${name} (${state})`,
  )
  return [
    `epoch ${epoch}`,
    `members ${states.sort().join(', ')}`,
    ...keyspaces.map(({ name }) => `keyspace ${name}`),
    ...moves.map(({ kind, stage }) => `${kind} in stage ${stage}`),
    `lock voters ${listNames(voters)}${previousVoters.length > 0 ? ` (before: ${listNames(previousVoters)})` : ''}`,
  ].join('; ')
}
