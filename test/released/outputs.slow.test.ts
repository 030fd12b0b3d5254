/** Replays the released command lines that need agents, on a real cluster. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { ensureBuilt, LiveCluster } from '../harness/live-cluster.ts'
import { until } from '../harness/until.ts'
import { runClusterCommands } from './cluster-commands.ts'
import { listMissingFields, listOutputFields, readReleasedFields } from './output-fields.ts'

const cluster = new LiveCluster()
beforeAll(ensureBuilt)
afterAll(() => cluster.close())

test('the commands of a cluster give their released JSON fields', async () => {
  const released = readReleasedFields('cluster')
  /** By command line. A line stays until it has run and given all its fields. */
  const missing = new Map(released)

  async function replay(commandLine: string): Promise<boolean> {
    const result = await cluster.runInProcess(...commandLine.split(' '))
    const current = listOutputFields(commandLine, result, cluster.folder)
    const fields = listMissingFields(released.get(commandLine) ?? [], current)
    if (fields.length === 0) missing.delete(commandLine)
    else missing.set(commandLine, fields)
    return fields.length === 0
  }

  await runClusterCommands(cluster, {
    act: replay,
    view: (commandLine) =>
      until(() => replay(commandLine), commandLine).catch((cause: unknown) => {
        throw new Error(`murmur ${commandLine} lacks ${missing.get(commandLine)?.join()}`, {
          cause,
        })
      }),
  })
  expect(Object.fromEntries(missing)).toEqual({})
})
