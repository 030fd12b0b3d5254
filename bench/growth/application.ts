/** The process that embeds the agents of a suite, and makes the calls of the library and the client. */
import { writeFileSync } from 'node:fs'
import { Session } from 'node:inspector/promises'
import { assertDefined, at } from '../../src/base/assert.ts'
import { errorMessage } from '../../src/base/text/error-details.ts'
import { Client } from '../../src/client/client.ts'
import { runAgent, type Agent } from '../../src/index.ts'
import { until } from '../../test/harness/until.ts'
import { API, type ApplicationRequest } from './application-requests.ts'
import type { Application, Call } from './suite.ts'
import { SUITES } from './suites.ts'

const profiler = new Session()
const startAgent: Application['startAgent'] = (settings) => runAgent(settings)
let agents: Agent[] = []
let application: Application | undefined
let call: Call | undefined

async function handle(request: ApplicationRequest): Promise<void> {
  switch (request.kind) {
    case 'start':
      agents = await Promise.all(request.settings.map(startAgent))
      await Promise.all(agents.map(({ joined }) => joined))
      return
    case 'fill': {
      const client = new Client({ agents: API })
      application = { agent: at(agents, 0), agents, client, sizes: request.sizes, startAgent }
      await until(async () => (await client.info()).epoch !== null)
      return at(SUITES, request.suite).fill?.(application)
    }
    case 'prepare': {
      const found = at(SUITES, request.suite).cases.find(({ name }) => name === request.name)
      call = await found?.prepare?.(assertDefined(application, 'agents'))
      return
    }
    case 'call':
      for (let i = 0; i < request.count; i++) {
        const result = assertDefined(call, 'a prepared call')(request.from + i)
        if (result instanceof Promise) await result
      }
      return
    case 'start profile':
      profiler.connect()
      await profiler.post('Profiler.enable')
      return profiler.post('Profiler.start')
    case 'save profile':
      writeFileSync(request.file, JSON.stringify((await profiler.post('Profiler.stop')).profile))
      profiler.disconnect()
  }
}

process.on('message', (request: ApplicationRequest) => {
  handle(request).then(
    () => process.send?.({}),
    (error: unknown) => process.send?.({ error: errorMessage(error) }),
  )
})
