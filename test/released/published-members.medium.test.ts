/**
 * A release promises every class member in its published types for ever, so a member gets there only
 * by decision. The failures list what to do.
 */
import { expect, test } from '@jest/globals'
import { getVersion } from '../../src/agent/system/release.js'
import { formatPublishedMembers, listClassMembers, type ClassMember } from './class-members.js'
import { LAST_RELEASE, readFixture } from './fixtures.js'

const released = new Set(readFixture(`members-${LAST_RELEASE}.txt`).match(/^\S+/gm))
const current = listClassMembers(process.cwd(), () => false)

function isReleased({ exportNames, name }: ClassMember): boolean {
  return exportNames.some((className) => released.has(`${className}.${name}`))
}

test('a new member of an exported class is internal, unless the library reference documents it', () => {
  const accidental = current.filter((member) => !isReleased(member) && !member.isDocumented)
  const advice = formatPublishedMembers(accidental).map(
    (member) =>
      `${member} would become a public interface. Make it private, or add @internal to its doc comment. ` +
      `If users are meant to call it, describe it there and add "@since ${getVersion()}".`,
  )
  expect(advice).toEqual([])
})

test('no member that the last release published has become internal', () => {
  const advice = current
    .filter((member) => isReleased(member) && member.isInternal)
    .map(({ exportNames, name }) => `${exportNames[0]}.${name} is released. Remove its @internal.`)
  expect(advice).toEqual([])
})

test('a freeze records published members, also static ones, and no internal member', () => {
  const recorded = formatPublishedMembers(current)
  expect(recorded).toEqual(expect.arrayContaining(['Gossip.informingBudget', 'Ring.static:of']))
  expect(current).toContainEqual(expect.objectContaining({ name: 'getOverload', isInternal: true }))
  expect(recorded).not.toContain('Node.getOverload')
})
