/**
 * Tests the advice for members that are down. The steps always come in the same order, with
 * destructive ones last.
 */
import { expect, test } from '@jest/globals'
import type { AdvisedStep } from '../../src/base/text/advice.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { listRecoverySteps, type QuorumLoss } from '../../src/cluster/recovery-advice.ts'
import { bootstrapRing, hostIdFor } from './fixture.ts'

const { record } = bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5@dc2/r 7')
const listActions = (steps: readonly AdvisedStep[]): string =>
  steps.map((step) => (step.do === 'run' ? step.argv.slice(1, 2) : step.do)).join()

test.each<[QuorumLoss, readonly string[], string]>([
  ['nothing', ['n3'], 'start,reconnect,replace,remove'],
  ['nothing', ['n3', 'n4'], 'start,reconnect,replace,remove'],
  ['majority', ['n3', 'n4'], 'start,reconnect,remove'],
  ['last replicas', ['n3'], 'start,reconnect,replace,replace,remove'],
  ['voters', ['n2', 'n3', 'n4'], 'start,reconnect,join,read'],
])('with %s lost and %j down, the steps are %s', (quorumLoss, names, expected) => {
  const steps = listRecoverySteps(record, names.map(hostIdFor), quorumLoss)
  expect(listActions(steps)).toBe(expected)
  expect(steps[0]).toEqual({ do: 'start', nodes: names })
  // Exactly the steps that risk data carry a warning.
  for (const step of steps) {
    const risksData = step.do === 'run' && step.argv.includes('--accept-data-loss')
    const isRemoval = step.do === 'run' && step.argv.includes('remove')
    expect(step.loses !== undefined).toBe(risksData || isRemoval)
  }
  const isLoss = quorumLoss === 'majority' || quorumLoss === 'last replicas'
  expect(JSON.stringify(steps).includes('--accept-data-loss')).toBe(isLoss)
})

test('a replace step names a non-default location, and uses the host ID only if the name is ambiguous', () => {
  const [, , replaced] = listRecoverySteps(record, [hostIdFor('n5')])
  expect(replaced).toMatchObject({ do: 'replace', node: 'n5', dc: 'dc2', rack: 'r 7' })
  const members = record.members.map((each, i) => (i < 2 ? { ...each, name: 'same' } : each))
  const [, , shared, removed] = listRecoverySteps({ ...record, members }, [hostIdFor('n1')])
  expect(shared).toMatchObject({ do: 'replace', node: hostIdFor('n1') })
  expect(removed).toMatchObject({ argv: ['murmur', 'remove', hostIdFor('n1')] })
})

test('the advice for a down joining node is to start it or cancel its join', () => {
  const [first, ...others] = record.members
  const joining = { ...assertDefined(first, 'a member'), state: 'joining' } as const
  const move = { id: 'f00', by: '', nodes: [joining.hostId] } as never
  const steps = listRecoverySteps({ ...record, members: [joining, ...others], moves: [move] }, [
    joining.hostId,
  ])
  expect(listActions(steps)).toBe('start,cancel')
  expect(steps[1]).toMatchObject({ argv: ['murmur', 'cancel', 'f00'] })
})

test('the advice does not restart a node that is being replaced', () => {
  const move = {
    id: 'f00',
    by: hostIdFor('n5'),
    nodes: [hostIdFor('n3')],
    stage: 'prepare',
  } as never
  const moving = { ...record, moves: [move] }
  expect(listActions(listRecoverySteps(moving, [hostIdFor('n3')]))).toBe('wait')
  const both = listRecoverySteps(moving, [hostIdFor('n3'), hostIdFor('n4')])
  expect(both.slice(0, 2)).toMatchObject([{ do: 'wait' }, { do: 'start', nodes: ['n4'] }])
})

test('the advice does not replace or remove a node that is already being removed', () => {
  const move = { id: 'f00', kind: 'remove', stage: 'prepare', by: '', nodes: [hostIdFor('n3')] }
  const listActionsDuringRemoval = (
    moveOverrides: object,
    lost: string[],
    quorumLoss?: QuorumLoss,
  ): string => {
    const moves = [{ ...move, ...moveOverrides } as never]
    return listActions(listRecoverySteps({ ...record, moves }, lost.map(hostIdFor), quorumLoss))
  }
  expect(listActionsDuringRemoval({}, ['n3'])).toBe('wait')
  expect(listActionsDuringRemoval({}, ['n3'], 'last replicas')).toBe('wait')
  // If the removal is being rolled back or cannot finish, its node is treated like any other down
  // node.
  expect(listActionsDuringRemoval({ stage: 'back' }, ['n3'])).toBe('start,reconnect,replace,remove')
  expect(listActionsDuringRemoval({}, ['n3', 'n4'], 'majority')).toBe('start,reconnect,remove')
  expect(listActionsDuringRemoval({}, ['n3'], 'voters')).toBe('start,reconnect,join,read')
})
