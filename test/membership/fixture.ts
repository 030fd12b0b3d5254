/** A fixture that starts gossip-only members with short intervals, and stops them after each test. */
import { afterEach } from '@jest/globals'
import { createMembership } from '../../src/entry/gossip.ts'
import type { Membership, MembershipOptions } from '../../src/entry/gossip.ts'

export interface ObservedMember {
  readonly membership: Membership
  readonly address: string
  /** The member events so far, each as `EVENT NAME`. */
  readonly events: readonly string[]
  readonly warningCodes: readonly string[]
}

export function setUpMembershipFixture() {
  const started: Membership[] = []
  afterEach(() => {
    for (const membership of started.splice(0)) membership.stop()
  })

  return async function startMember(
    name: string,
    options: Partial<MembershipOptions> = {},
  ): Promise<ObservedMember> {
    const gossip = { probePeriod: 100, gossipPeriod: 50, leaveTimeout: 50, ...options.gossip }
    const membership = await createMembership({ name, bind: '127.0.0.1:0', ...options, gossip })
    started.push(membership)
    const events: string[] = []
    const warningCodes: string[] = []
    for (const kind of ['join', 'leave', 'failure'] as const)
      membership.on(kind, (member) => events.push(`${kind} ${member.name}`))
    membership.on('warning', ({ code }) => warningCodes.push(code))
    return { membership, address: membership.self.address, events, warningCodes }
  }
}

export function listNames({ membership }: ObservedMember): string[] {
  return membership
    .members()
    .map(({ name }) => name)
    .sort()
}

/** Returns the metadata of the member `name`, as `observer` knows it. */
export function findMetadata(observer: ObservedMember, name: string) {
  return observer.membership.members().find((member) => member.name === name)?.metadata
}
