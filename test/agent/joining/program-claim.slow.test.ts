import { afterEach, expect, test } from '@jest/globals'
import { randomUUID } from 'node:crypto'
import type * as claims from '../../../src/agent/joining/program-claim.ts'

const testOnLinux = process.platform === 'linux' ? test : test.skip
const MODULE = new URL('../../../src/agent/joining/program-claim.ts', import.meta.url)
const program = randomUUID()
const held: claims.ProgramClaim[] = []

afterEach(() => Promise.all(held.splice(0).map((each) => each.release())))

/** Each copy of the module counts as a process. */
async function createClaim(process: string, ringId?: string): Promise<claims.ProgramClaim> {
  const { ProgramClaim } = (await import(`${MODULE.href}?${process}`)) as typeof claims
  const claim = new ProgramClaim(program, ringId)
  held.push(claim)
  return claim
}

const waits = async (claim: claims.ProgramClaim) =>
  (await claim.findPredecessor(7946)) !== undefined

testOnLinux.each([
  { process: 'first', ringId: undefined, expected: false },
  { process: 'second', ringId: 'a', expected: false },
  { process: 'second', ringId: 'b', expected: true },
  { process: 'second', ringId: undefined, expected: true },
])(
  'beside the first process with the ring a, the $process with the ring $ringId waits: $expected',
  async ({ process, ringId, expected }) => {
    expect(await waits(await createClaim('first', 'a'))).toBe(false)
    expect(await waits(await createClaim(process, ringId))).toBe(expected)
  },
)

testOnLinux('a process that waits keeps no other from starting', async () => {
  const [running, next, last] = await Promise.all([
    createClaim('running'),
    createClaim('next'),
    createClaim('last'),
  ])
  expect([await waits(running), await waits(next), await waits(last)]).toEqual([false, true, true])
  await running.release()
  expect([await waits(next), await waits(last)]).toEqual([false, true])
})
