/** Tests the short diagnosis on which `murmur explain` is based. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import {
  createGossipView,
  createMember,
  createMemberWithFinding,
  createRingView,
  fourNodeRing,
  NOW,
} from '../../cluster/views.ts'

const anyMember = (name: string) =>
  fc.constantFrom(
    [],
    [createMember(name)],
    [createMember(name, { liveness: 'down' })],
    [createMemberWithFinding(name, 'disk.failing')],
  )

test('it finds the same absent nodes as the whole diagnosis, with the same advice', async () => {
  const anyMembers = fc.tuple(...['n2', 'n3', 'n4', 'outsider'].map(anyMember))
  await fc.assert(
    fc.property(anyMembers, (others) => {
      const view = createGossipView(createMember('n1'), ...others.flat())
      const [short, whole] = [true, false].map((onlyPresence) =>
        diagnose(view, createRingView(fourNodeRing), NOW, undefined, { onlyPresence }).filter(
          ({ code }) => /^node\.(down|outside|banned)$/.test(code),
        ),
      )
      expect(short).toEqual(whole)
    }),
  )
})
