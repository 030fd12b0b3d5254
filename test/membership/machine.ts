/** Gives tests access to a membership's member table, which applications cannot see. */
import { assert } from '../../src/base/assert.ts'
import type { Membership } from '../../src/entry/gossip.ts'
import { MemberMachine } from '../../src/membership/member-machine.ts'

export function getMachine(membership: Membership): MemberMachine {
  const machine: unknown = Reflect.get(membership, 'machine')
  assert(machine instanceof MemberMachine, 'a membership runs a member machine')
  return machine
}
