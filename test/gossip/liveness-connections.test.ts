/** Tests when liveness connections are opened, kept alive and reopened. */
import { expect, test } from '@jest/globals'
import { HELD_STREAM_IDLE_TIMEOUT_MS } from '../../src/base/machine.ts'
import {
  LivenessConnections,
  type MonitoredInstance,
} from '../../src/gossip/probes/liveness-connections.ts'
import { MemberTable, type MemberIndex } from '../../src/gossip/table/members.ts'
import { createTestIdentity } from './fixture.ts'

function createConnections(): {
  connections: LivenessConnections
  subjects: MonitoredInstance[]
  addressOf: (index: MemberIndex) => string
} {
  const members = new MemberTable()
  for (let i = 0; i < 4; i++)
    members.add({ identity: createTestIdentity(i), state: 'alive', incarnation: 0 }, 0)
  const subjects = [1, 2].map((index) => ({ index, instanceId: members.instanceId(index) }))
  return {
    connections: new LivenessConnections(members),
    subjects,
    addressOf: (index) => members.identity(index).address,
  }
}

test('a liveness connection opens one second after a peer becomes monitored', () => {
  const { connections, subjects } = createConnections()
  connections.setPeers(subjects, 500)
  expect(connections.takeDuePeers(1499)).toEqual([])
  expect(connections.wakeAt).toBe(1500)
  expect(connections.takeDuePeers(1500)).toEqual([1, 2])
  expect(connections.takeDuePeers(1500)).toEqual([])
})

test('a peer that stays monitored keeps its connection', () => {
  const { connections, subjects } = createConnections()
  connections.setPeers(subjects, 0)
  connections.takeDuePeers(1000)
  connections.setPeers(subjects, 2000)
  connections.setPeers(subjects.slice(1), 2000)
  expect(connections.takeDuePeers(4000)).toEqual([])
})

test('a keepalive is sent twice per idle timeout', () => {
  const { connections, subjects } = createConnections()
  connections.setPeers(subjects, 0)
  let keepalives = 0
  for (let now = 1000; now <= 1000 + HELD_STREAM_IDLE_TIMEOUT_MS; now += 1000)
    keepalives += connections.takeDuePeers(now).length
  expect(keepalives / 2).toBe(3)
})

test('reconnects back off exponentially, and the delay resets after a long-lived connection', () => {
  const { connections, subjects, addressOf } = createConnections()
  connections.setPeers(subjects.slice(0, 1), 0)
  const backoffSeconds: number[] = []
  for (let i = 0; i < 8; i++) {
    const opened = connections.wakeAt
    expect(connections.takeDuePeers(opened)).toEqual([1])
    expect(connections.handleClosed(addressOf(1), opened + 5000)).toBe(1)
    backoffSeconds.push((connections.wakeAt - opened - 5000) / 1000)
  }
  expect(backoffSeconds).toEqual([30, 60, 120, 240, 480, 960, 960, 960])
  connections.takeDuePeers(connections.wakeAt)
  connections.takeDuePeers(connections.wakeAt)
  connections.handleClosed(addressOf(1), 1e9)
  expect(connections.wakeAt).toBe(1e9 + 30_000)
})

test('a closed stream to an unmonitored peer is ignored', () => {
  const { connections, subjects, addressOf } = createConnections()
  connections.setPeers(subjects, 0)
  expect(connections.handleClosed(addressOf(3), 0)).toBe(-1)
  expect(connections.wakeAt).toBe(1000)
})

test('a close event that arrives before the connection was opened is ignored', () => {
  const { connections, subjects, addressOf } = createConnections()
  connections.setPeers(subjects, 0)
  expect(connections.handleClosed(addressOf(1), 300)).toBe(-1)
  connections.takeDuePeers(1000)
  expect(connections.handleClosed(addressOf(1), 1300)).toBe(1)
})
