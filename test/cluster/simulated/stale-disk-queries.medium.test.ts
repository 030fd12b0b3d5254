/** Tests how often the restarted members of a large ring ask others to confirm their disks. */
import { expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { decodeRingMessage } from '../../../src/cluster/changes/wire/message.ts'
import { isVoter } from '../../../src/cluster/record/record.ts'

const MEMBERS = 66

function startRing() {
  const world = createWorldWithRing({ nodes: MEMBERS })
  world.run(2000)
  const { record } = assertDefined(world.host('n0').node?.record, 'a record')
  const voters = world.hosts.filter(({ hostId }) => isVoter(record, hostId))
  const queries = { ofVoters: 0, ofOthers: 0 }
  world.network.onSent = ({ to, bytes }) => {
    if (decodeRingMessage(bytes)?.body.kind === 'fetchRecords')
      queries[voters.some(({ address }) => address === to) ? 'ofVoters' : 'ofOthers']++
  }
  return { world, voters, queries }
}

/** Restarts a member that is no voter, and drops the replies that it gets from this many voters. */
function restartWithoutReplies(silentVoters = Infinity) {
  const { world, voters } = startRing()
  const host = assertDefined(
    world.hosts.find((each) => !voters.includes(each)),
    'a non-voter',
  )
  world.crash(host)
  const node = world.start(host, world.seedsOf(host))
  const silent = voters.slice(0, silentVoters)
  const receive = node.receive.bind(node)
  node.receive = (from, bytes, via, now) =>
    silent.some(({ hostId }) => hostId === decodeRingMessage(bytes)?.head.sender)
      ? []
      : receive(from, bytes, via, now)
  return { world, node, silent, repairLinks: () => (node.receive = receive) }
}

test('after a power cut of members with a tenth of a core, each asks only the voters, and only a few times', () => {
  const { world, voters, queries } = startRing()
  for (const host of world.hosts) world.shareCores([host], 0.1)
  for (const host of world.hosts) world.crash(host)
  injectFault(world, { kind: 'start', nodes: world.hosts.map(({ name }) => name) })
  const areConfirmed = (): boolean => world.hosts.every(({ node }) => node?.trusted === true)
  expect(world.until(areConfirmed, 200_000, 500)).toBeDefined()
  expect(queries.ofVoters / MEMBERS / voters.length).toBeLessThan(2.5)
  expect(queries.ofOthers).toBe(0)
})

test('a member that restarts at a new address serves once the voters know that address', () => {
  const { world, voters } = startRing()
  for (const host of world.hosts.filter((each) => !voters.includes(each)).slice(0, 3)) {
    injectFault(world, { kind: 'readdress', nodes: [host.name] })
    expect(world.until(() => host.node?.trusted === true, 1500, 50)).toBeDefined()
    world.run(1000)
  }
})

test('a restarted member of a large ring repeats a query whose reply was lost', () => {
  const { world, node, repairLinks } = restartWithoutReplies()
  world.run(1000)
  expect(node.trusted).toBe(false)
  repairLinks()
  expect(world.until(() => node.trusted, 6000, 100)).toBeDefined()
})

test('a restarted member of a large ring turns to its datacenter if the voters are up but never reply', () => {
  const { world, node } = restartWithoutReplies()
  expect(world.until(() => node.canServeRows(node.self), 8000, 500)).toBeDefined()
  expect(node.trusted).toBe(false)
})

test('a restarted member of a large ring asks a silent voter in every round before a majority suffices', () => {
  const { world, node, silent } = restartWithoutReplies(1)
  world.run(500)
  let repeats = 0
  world.network.onSent = ({ to, bytes }) => {
    if (to === silent[0]?.address && decodeRingMessage(bytes)?.body.kind === 'fetchRecords')
      repeats++
  }
  expect(world.until(() => node.trusted, 6000, 100)).toBeDefined()
  expect(repeats).toBe(3)
})

test.each([500, 12_500])(
  'a restarted member still gives a silent voter three rounds after all replies of %i ms were lost',
  (lostMs) => {
    const { world, node, silent } = restartWithoutReplies()
    world.run(lostMs)
    // Only the first voter stays silent.
    const repliers = silent.splice(1)
    let hasAsked = false
    world.network.onSent = ({ to, bytes }) => {
      hasAsked ||=
        repliers.some(({ address }) => address === to) &&
        decodeRingMessage(bytes)?.body.kind === 'fetchRecords'
    }
    expect(world.until(() => hasAsked, 20_000, 50)).toBeDefined()
    world.run(2900)
    expect(node.trusted).toBe(false)
    expect(world.until(() => node.trusted, 2000, 100)).toBeDefined()
  },
)
