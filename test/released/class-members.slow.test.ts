/**
 * Compares the members of the exported classes with the released ones. A renamed member needs a probe
 * for each place in which a released build would have consulted an override of it. A release promises
 * every member in its published types for ever, so a new one gets there only by decision.
 */
import { expect, test } from '@jest/globals'
import { getVersion } from '../../src/agent/system/release.js'
import { formatPublishedMembers, listClassMembers, type ClassMember } from './class-members.js'
import { LAST_RELEASE, readFixture, RELEASED_BUILDS } from './fixtures.js'
import { PROBES } from './override-probes.js'

const CURRENT_CLASS_NAMES: Readonly<Record<string, string>> = {
  Merging: 'VersionedStore',
  NodeSight: 'ClusterView',
}

const ALL_OTHER_CLASSES = /^(?!this#)/

/**
 * Matches the readers that never see a user's subclass, because they get only instances that the
 * agent or the simulator has created.
 */
const INTERNAL_READERS: Readonly<Record<string, RegExp>> = {
  Node: /^simulations|^src\/cluster\/chain|^src\/agent\/(?!driver)|^src\/features\/(?!kv\/core\/cluster-view)/,
  ClusterView: /^src\/agent|\/(copying|repair|streaming)\/|row-services|copy-permit|range-sources/,
  Client: /^src\/agent/,
  DataPlane: ALL_OTHER_CLASSES,
  HybridClock: ALL_OTHER_CLASSES,
  VersionedStore: ALL_OTHER_CLASSES,
}

/** Internals that a release exposed, and that a later one has removed without a successor. */
const REMOVED = ['Gossip.strangers']

/** Reads that decided only whether to defer the ring's tick, which a node never does. */
const REMOVED_READS = ['Node.wakeAt in this#handleGossipMessage', 'Node.wakeAt in this#isBehind']

function toKey(className: string, member: string): string {
  return `${CURRENT_CLASS_NAMES[className] ?? className}.${member}`
}

function canSeeSubclass(key: string, reader: string): boolean {
  return INTERNAL_READERS[key.replace(/\..*/, '')]?.test(reader) !== true
}

/** The members of all released builds, with the readers that could see an override. */
const released = new Map<string, string[]>()
for (const build of RELEASED_BUILDS)
  for (const line of readFixture(`members-${build}.txt`).trim().split('\n')) {
    const [path = '', ...readers] = line.split(' ')
    const [className = '', member = ''] = path.split('.')
    const key = toKey(className, member)
    const visible = readers.filter((reader) => canSeeSubclass(key, reader))
    released.set(key, [...(released.get(key) ?? []), ...visible])
  }

// One reader of each member is enough, and searching for all of them takes several times longer.
const members = listClassMembers(
  process.cwd(),
  ({ exportNames: [className = ''], name, readers }, reader) => {
    const key = toKey(className, name)
    return readers.size === 0 && Boolean(released.get(key)?.length) && canSeeSubclass(key, reader)
  },
)
const current = new Map(
  members.flatMap((member) => member.exportNames.map((name) => [toKey(name, member.name), member])),
)
const lastPublished = new Set(readFixture(`members-${LAST_RELEASE}.txt`).match(/^\S+/gm))

test('the exported classes have every member that they had in a released build', () => {
  expect([...released.keys()].filter((key) => !current.has(key)).sort()).toEqual(REMOVED)
})

test('a probe covers every released read of a member that is now deprecated or unread', () => {
  const reads = [...released].flatMap(([key, readers]) => {
    const member = current.get(key)
    const isRenamed = member !== undefined && (member.isDeprecated || member.readers.size === 0)
    return isRenamed ? readers.map((reader) => ({ key, reader })) : []
  })
  const uncovered = reads.filter(
    ({ key, reader }) =>
      !PROBES.some(
        ({ className, member, readers }) =>
          toKey(className, member) === key && new RegExp(`#(${readers.source})$`).test(reader),
      ),
  )
  expect(reads.map(({ key }) => key)).toContain('Node.isForgetful')
  expect([...new Set(uncovered.map(({ key, reader }) => `${key} in ${reader}`))]).toEqual(
    REMOVED_READS,
  )
})

function isReleased({ exportNames, name }: ClassMember): boolean {
  return exportNames.some((className) => lastPublished.has(`${className}.${name}`))
}

test('a new member of an exported class is internal, unless the library reference documents it', () => {
  const accidental = members.filter((member) => !isReleased(member) && !member.isDocumented)
  const advice = formatPublishedMembers(accidental).map(
    (member) =>
      `${member} would become a public interface. Make it private, or add @internal to its doc comment. ` +
      `If users are meant to call it, describe it there and add "@since ${getVersion()}".`,
  )
  expect(advice).toEqual([])
})

test('no member that the last release published has become internal', () => {
  const advice = members
    .filter((member) => isReleased(member) && member.isInternal)
    .map(({ exportNames, name }) => `${exportNames[0]}.${name} is released. Remove its @internal.`)
  expect(advice).toEqual([])
})

test('a freeze records published members, also static ones, and no internal member', () => {
  const recorded = formatPublishedMembers(members).map((line) => line.split(' ')[0])
  expect(recorded).toEqual(expect.arrayContaining(['Gossip.informingBudget', 'Ring.static:of']))
  expect(members).toContainEqual(expect.objectContaining({ name: 'getOverload', isInternal: true }))
  expect(recorded).not.toContain('Node.getOverload')
})
