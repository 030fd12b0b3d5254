/** A new replica waits for both old ones. An operator sees which, and has a way to end the wait. */
import { expect, test } from '@jest/globals'
import { createMovesReport } from '../../../../src/agent/api/responses/moves-report.ts'
import { carryOutNow } from '../../../../src/agent/operator/operator.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { OperatorRequest } from '../../../../src/operations/request.ts'
import { AssembledRing } from './assembled-ring.ts'

/** n3 leaves, and n1 takes over its ranges. It cannot reach n2, the other replica of some. */
async function startWaitingDecommission() {
  const ring = await AssembledRing.start({
    nodes: ['dc1', 'dc2', 'dc1', 'dc2'].map((dc, i) => {
      return { name: `n${i + 1}`, dc, rack: 'rack1', startAt: 0 }
    }),
    initialSize: 4,
    tokens: 4,
    replicationFactor: 1,
  })
  const { sources } = ring.agent('n1')
  const submit = (request: OperatorRequest): void =>
    ring.call('n1', () => expect(carryOutNow(request, sources).kind).toBe('submitted'))
  const findMove = () => createMovesReport(sources).moves[0]
  const listMembers = () => sources.record()?.record.members.map(({ name }) => name)
  ring.world.network.passes = (from, to) => [from.name, to.name].sort().join() !== 'n1,n2'
  submit({ kind: 'leave', node: 'n3', force: false })
  await ring.until(() => findMove()?.copies[0]?.waitsFor[0]?.includes('n2') === true)
  const loseOtherReplica = async (): Promise<void> => {
    ring.world.crash(ring.host('n2'))
    await ring.until(() => findMove()?.steps?.[0]?.do === 'start')
    expect(findMove()).toMatchObject({ stage: 'prepare', steps: [{ nodes: ['n2'] }] })
  }
  return { ring, submit, findMove, listMembers, loseOtherReplica }
}

test('the advice names the broken link, and the movement completes once that works', async () => {
  const { ring, findMove, listMembers } = await startWaitingDecommission()
  await ring.until(() => findMove()?.next !== undefined)
  for (const name of ['n1', 'n2']) expect(findMove()?.next).toContain(ring.host(name).address)
  ring.world.network.passes = () => true
  await ring.until(() => listMembers()?.includes('n3') === false)
})

test('the removal of the other replica ends the wait, and the movement still completes', async () => {
  const { ring, submit, listMembers, loseOtherReplica } = await startWaitingDecommission()
  await loseOtherReplica()
  submit({ kind: 'remove', nodes: ['n2'], acceptDataLoss: true })
  await ring.until(() => listMembers()?.sort().join() === 'n1,n4')
})

test('the movement can be cancelled while the other replica is dead', async () => {
  const { ring, submit, findMove, listMembers, loseOtherReplica } = await startWaitingDecommission()
  await loseOtherReplica()
  submit({ kind: 'cancel', id: assertDefined(findMove(), 'the movement').id })
  await ring.until(() => findMove() === undefined)
  expect(listMembers()).toContain('n3')
})
