/** Tests that everything that checks the Node.js version accepts the same versions. */
import { afterEach, expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { runInNewContext } from 'node:vm'
import { checkNodeVersion } from '../../scripts/node-version.mjs'
import { describeOldNode } from '../../src/base/node-version.ts'
import { createMembership } from '../../src/entry/gossip.ts'
import { ReplicatedStore } from '../../src/entry/store.ts'
import { runAgent } from '../../src/index.ts'

const realVersions = process.versions
const setVersions = (value: object) => Object.defineProperty(process, 'versions', { value })
afterEach(() => void setVersions(realVersions))

/** Runs the script that `deploy/host.sh` passes to `node -e`. */
function isAcceptedByHostScript(node: string): boolean {
  const [, script = ''] = /^node -e '([^']+)'/m.exec(readFileSync('deploy/host.sh', 'utf8')) ?? []
  const process = { versions: { node }, exitCode: NaN }
  runInNewContext(script, { process })
  return process.exitCode === 0
}

test.each([
  ...['26.15.0', '26.15.1', '26.100.0', '27.0.0', '27.0.0-pre', '100.0.0'].map((node) => ({
    node,
    isAccepted: true,
  })),
  ...['26.14.9', '26.9.0', '26.2.0', '26.0.0', '25.20.0', '20.19.0', '8.0.0'].map((node) => ({
    node,
    isAccepted: false,
  })),
])('Node $node is accepted everywhere or nowhere: $isAccepted', ({ node, isAccepted }) => {
  expect({
    command: checkNodeVersion(node) === null,
    library: describeOldNode({ node }) === undefined,
    host: isAcceptedByHostScript(node),
  }).toEqual({ command: isAccepted, library: isAccepted, host: isAccepted })
})

test.each(['bun', 'deno', 'electron'])('the library does not check %s', (runtime) => {
  expect(describeOldNode({ node: '22.0.0', [runtime]: '1.0.0' })).toBeUndefined()
})

test('an agent, a member and a store refuse an old Node before they read their options', async () => {
  setVersions({ ...realVersions, node: '26.14.0' })
  const refusal = { code: 'runtime.unsupported' }
  await expect(runAgent({ bind: 'invalid address' })).rejects.toMatchObject(refusal)
  await expect(createMembership({ bind: 'invalid address' })).rejects.toMatchObject(refusal)
  expect(() => new ReplicatedStore({} as never)).toThrow(expect.objectContaining(refusal))
})
