/** Tests the sentences of incidents. */
import { expect, test } from '@jest/globals'
import { IncidentWording } from '../../../src/features/history/core/incident-text.ts'
import { createIncident } from '../../../src/features/history/core/incident.ts'
import { about } from './sightings.ts'

test.each(['', 'mutual'])('no sentence names a node on both sides (cause "%s")', (cause) => {
  const sides = { nodes: [2, 3, 4, 5].map(about), peers: [1, 3, 5].map(about) }
  const incident = createIncident({ kind: 'unreachable', cause, start: 0, end: 1, ...sides }, [])
  const names = new IncidentWording(new Map()).describe(incident).match(/n\d/g)
  expect(names).toEqual(['n2', 'n3', 'n4', 'n5'])
})

test('a keyspace that lacked its quorum in two datacenters is named once', () => {
  const lost = { keyspace: 'shop', level: 'LOCAL_QUORUM', isAllKeys: true, isOnlyThere: true }
  const quorums = ['east', 'west'].map((dc) => ({ ...lost, dc }))
  const incident = createIncident({ kind: 'cut-off', start: 0, end: 1, quorums }, [])
  expect(new IncidentWording(new Map()).describe(incident).match(/shop/g)).toHaveLength(1)
})
