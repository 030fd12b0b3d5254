/** A command in the message of an agent's error reaches the user as a value, and not as a sentence. */
import { expect, test } from '@jest/globals'
import { createErrorBody } from '../../src/agent/api/error-response.ts'
import { command, msg } from '../../src/base/text/message.ts'
import { runCli } from '../../src/cli/run.ts'
import { FakeContext, sendJson, withServer } from './fake-context.ts'

test("a command in an error gets the user's --api, and a text that looks like one does not", async () => {
  const body = createErrorBody('ring.none', msg`See ${command('moves')} on \`murmur ring\`.`, '')
  const context = new FakeContext()
  await withServer(
    (_, response) => sendJson(response, body, 409),
    async (api) => {
      await runCli(['keyspace', 'list', '--api', api], context)
      expect(context.err.text.match(/`[^`]*`/g)).toEqual([
        `\`murmur moves --api ${api}\``,
        '`murmur ring`',
      ])
    },
  )
})
