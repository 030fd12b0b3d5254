/** Replays the released command lines that need no agent. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { ensureBuilt, LiveCluster } from '../harness/live-cluster.ts'
import { LAST_RELEASE, readFixture } from './fixtures.ts'
import { writeInputFiles } from './offline-commands.ts'
import { listMissingFields, listOutputFields, readReleasedFields } from './output-fields.ts'

/** Commands with `--json` of which no output is recorded. */
const NOT_REPLAYED = [
  // They stream until they are stopped.
  ...['events', 'watch'],
  // They need a cluster in another state.
  ...['join', 'replace', 'forget', 'datacenter remove', 'cancel', 'config upgrade'],
  // They take long, or need a file of the same build.
  ...['contract', 'simulate paper', 'simulate cluster', 'replay'],
]
/** These resolve files from the process's directory, or start the built command's worker threads. */
const NEEDS_OWN_PROCESS = /^(key|access|simulate swarm) /

const released = readReleasedFields('offline')
const workspace = new LiveCluster()
beforeAll(ensureBuilt)
beforeAll(() => writeInputFiles(workspace.folder))
afterAll(() => workspace.close())

test.each([...released])('murmur %s gives its released fields', async (commandLine, fields) => {
  const args = commandLine.split(' ')
  const result = NEEDS_OWN_PROCESS.test(commandLine)
    ? await workspace.murmur(...args)
    : await workspace.runInProcess(...args)
  const current = listOutputFields(commandLine, result, workspace.folder)
  expect(listMissingFields(fields, current)).toEqual([])
})

test('a recorded command line covers every released --json and --csv, or is listed as missing', () => {
  const recorded = [...released.keys(), ...readReleasedFields('cluster').keys()]
  const uncovered = readFixture(`surface-${LAST_RELEASE}.txt`)
    .split('\n')
    .flatMap((line) => {
      const [, command, flag = ''] = /^(.*) (--json|--csv)$/.exec(line) ?? []
      if (command === undefined) return []
      const isCovered = recorded.some(
        (each) => each.startsWith(`${command} `) && each.includes(flag),
      )
      return isCovered ? [] : [command]
    })
  expect(new Set(uncovered)).toEqual(new Set(NOT_REPLAYED))
})

test.each([
  { change: 'a field is removed', flag: '--json', before: '{"a":1,"b":2}', after: '{"a":1}' },
  { change: 'a value becomes null', flag: '--json', before: '[{"a":1}]', after: '[{"a":null}]' },
  { change: 'a type changes', flag: '--json', before: '{"a":1}', after: '{"a":"1"}' },
  { change: 'a column moves', flag: '--csv', before: 'a,b\n1,2', after: 'a,c,b\n1,3,2' },
  { change: 'a column is left empty', flag: '--csv', before: 'a,b\n1,2', after: 'a,b\n1,' },
])('the comparison of outputs notices if $change', ({ flag, before, after }) => {
  const list = (out: string) => listOutputFields(flag, { code: 0, out, err: '' }, '.')
  expect(listMissingFields(list(before), list(after))).not.toEqual([])
})
