/** A subclass that overrides a member under a released name is consulted as it was in that release. */
import { expect, test } from '@jest/globals'
import { DEFAULT_LOCK_TTL_MS } from '../../src/cluster/lock-durations.js'
import { Node, StorageError } from '../../src/index.js'
import { measureFirstLockGrant, PROBES, type Probe } from './override-probes.js'

/** Runs a probe on a subclass that overrides `name`, and counts the reads of the override. */
async function countReads(probe: Probe, name: string): Promise<number> {
  const { base, fieldValue } = probe
  let reads = 0
  function get(this: object): unknown {
    reads++
    return fieldValue ?? Reflect.get(base.prototype as object, name, this)
  }
  class Subclass extends base {
    constructor(...args: never[]) {
      super(...args)
      // A redeclared field is defined on the instance, and calls no setter of the base class.
      if (fieldValue !== undefined) Object.defineProperty(this, name, { get })
    }
  }
  if (fieldValue === undefined) Object.defineProperty(Subclass.prototype, name, { get })
  await probe.run(Subclass, () => (reads = 0))
  return reads
}

const CASES = PROBES.flatMap((probe) =>
  [probe.member, probe.successor ?? []]
    .flat()
    .map((name) => [probe.className, name, probe.readers.source, probe] as const),
)

test.each(CASES)(
  'an override of %s.%s is consulted in %s',
  async (_class, name, _readers, probe) => {
    expect(await countReads(probe, name)).toBeGreaterThan(0)
  },
)

test('a Node that overrides isForgetful waits for the leases of an earlier ring', () => {
  class ForgetfulNode extends Node {
    override isForgetful(): boolean {
      return true
    }
  }
  expect(measureFirstLockGrant(Node)).toBeLessThan(DEFAULT_LOCK_TTL_MS / 2)
  expect(measureFirstLockGrant(ForgetfulNode)).toBeGreaterThan(DEFAULT_LOCK_TTL_MS)
})

test('a subclass of StorageError can redeclare its code under either name', () => {
  class Released extends StorageError {
    override readonly trouble = 'full'
  }
  class Current extends StorageError {
    override readonly kind = 'full'
  }
  for (const subclass of [Released, Current])
    expect(new subclass('failed', 'Failed.', 'Retry.').kind).toBe('full')
})
