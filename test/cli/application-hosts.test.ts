/** How the command's views show application hosts. */
import { expect, test } from '@jest/globals'
import { formatStatus, formatStatusSummary } from '../../src/cli/layout/status.ts'
import { createHostFilter } from '../../src/cli/queries/selection.ts'
import { listPresentNodes } from '../../src/features/monitoring/cli/top-nodes.ts'
import { clusterStatus, nodeStatus } from './fake-context.ts'

const member = nodeStatus(1)
const host = nodeStatus(2, { name: 'web7', state: 'joining', standby: true, applicationHost: true })
/** As seen by the host. */
const status = { ...clusterStatus([member, host]), applicationHosts: [host] }

test('status names a host once, outside its table and its summary', () => {
  const lines = formatStatus(status).filter((line) => line.includes(host.name))
  expect(lines.map((line) => line.includes(host.hostId))).toEqual([false])
  expect(formatStatusSummary(status)).toBe(formatStatusSummary(clusterStatus([member])))
})

test('top lists no host', () => {
  expect(listPresentNodes(status)).toEqual([member])
})

test.each([
  { state: ['up'], isSelected: true },
  { state: ['down'], isSelected: false },
  { state: ['up', 'joining'], isSelected: false },
])('the states $state select a host: $isSelected', ({ state, isSelected }) => {
  expect(createHostFilter({ state })?.(host)).toBe(isSelected)
})
