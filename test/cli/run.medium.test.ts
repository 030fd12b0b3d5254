/**
 * Runs complete CLI invocations against a stub agent, and checks output, one-line errors, exit
 * codes and JSON.
 */
import { describe, expect, jest, test } from '@jest/globals'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { agentSettings, MAIN_KEYS } from '../../src/agent/configuration/settings.ts'
import { flagName } from '../../src/base/settings/settings.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { addForeignCommands, MurmurProgram } from '../../src/cli/foreign-commands.ts'
import { FOREIGN_COMMANDS } from '../../src/cli/foreign-equivalents.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { runCli } from '../../src/cli/run.ts'
import { until } from '../harness/until.ts'
import {
  FakeContext,
  clusterStatus,
  makeHostId,
  sendJson,
  nodeStatus,
  withServer,
} from './fake-context.ts'

interface CliResult {
  readonly code: number
  readonly out: string
  readonly err: string
}

async function runCommand(
  args: readonly string[],
  context = new FakeContext(),
): Promise<CliResult> {
  const code = await runCli(args, context)
  return { code, out: context.out.text, err: context.err.text }
}

const status = clusterStatus([nodeStatus(1), nodeStatus(2, { liveness: 'down' })])
const time = '2026-03-01T11:59:50.000Z'
const explanation = {
  node: 'n2',
  hostId: makeHostId('2'),
  verdict: 'down',
  since: time,
  evidence: [{ time, kind: 'suspect', by: 'n1', phi: 8.1, detail: 'n1 got no answer from it' }],
}

function handleRequest(request: IncomingMessage, response: ServerResponse): void {
  switch (`${request.method ?? ''} ${request.url ?? ''}`) {
    case 'GET /v1/status':
      return sendJson(response, { ...status, added: 'later' })
    case 'GET /v1/explain/n2':
      return sendJson(response, explanation)
    case 'POST /v1/leave':
      return sendJson(response, { stopping: 'leave' }, 202)
    default: {
      const message = `No node called ${request.url?.split('/').at(-1) ?? ''} is known here.`
      return sendJson(response, { error: { code: 'node.unknown', message, next: '' } }, 404)
    }
  }
}

describe('commands against an agent', () => {
  test("status prints a table, and --json prints the agent's response unchanged", () =>
    withServer(handleRequest, async (address) => {
      const text = await runCommand(['status', '--api', address])
      expect(text).toMatchObject({ code: 0, err: '' })
      expect(text.out).toContain('DN  127.0.0.1:7947')
      expect(text.out).toMatch(/\nCluster demo: 1 up, 1 down \(n2\); run .*doctor.*\n$/)
      const asJson = await runCommand(['status', '--api', `http://${address}/`, '--json'])
      expect(JSON.parse(asJson.out)).toEqual({ ...status, added: 'later' })
    }))

  test('MURMUR_API selects the agent, and --api overrides it', () =>
    withServer(handleRequest, async (address) => {
      const context = new FakeContext()
      context.env = { MURMUR_API: address }
      expect((await runCommand(['status'], context)).code).toBe(0)
      expect((await runCommand(['status', '--api', '127.0.0.1:2'], context)).code).toBe(1)
    }))

  test('output is coloured only on a terminal without NO_COLOR', () =>
    withServer(handleRequest, async (address) => {
      const terminal = new FakeContext()
      terminal.out.terminal = true
      expect((await runCommand(['status', '--api', address], terminal)).out).toContain(
        '\u001b[32mUN',
      )
      const noColor = new FakeContext()
      noColor.out.terminal = true
      noColor.env = { NO_COLOR: '1' }
      expect((await runCommand(['status', '--api', address], noColor)).out).not.toContain('\u001b')
      expect((await runCommand(['status', '--api', address])).out).not.toContain('\u001b')
    }))

  test('--watch without a terminal prints once', () =>
    withServer(handleRequest, async (address) => {
      const { code, out } = await runCommand(['status', '--watch', '--api', address])
      expect(code).toBe(0)
      expect(out).not.toContain('\u001b')
    }))

  test("explain prints the node's history, and --json keeps the original times", () =>
    withServer(handleRequest, async (address) => {
      const result = await runCommand(['explain', 'n2', '--api', address])
      expect(result.out).toContain('n2 has been down since')
      expect(result.out).toContain('(10.0 s ago)')
      expect(result.out).toContain('Suspected by n1 at')
      const asJson = await runCommand(['explain', 'n2', '--api', address, '--json'])
      expect(JSON.parse(asJson.out)).toEqual(explanation)
    }))

  test('events warns about a gap in the stream', () =>
    withServer(
      (_, response) => {
        response.writeHead(200, { 'content-type': 'text/event-stream' })
        const gap = { event: 'gap', after: '1-1', from: '1-9' }
        response.write(`event: gap\ndata: ${JSON.stringify(gap)}\n\n`)
      },
      async (address) => {
        const context = new FakeContext()
        const running = runCommand(['events', '--since', '1-1', '--api', address], context)
        await until(() => context.err.text !== '', 'the warning about the gap')
        context.interrupt()
        expect(await running).toEqual({
          code: 0,
          out: '',
          err: 'murmur: Some events were missed: the agent no longer has them in its buffer.\n',
        })
      },
    ))

  test('an unknown node gives an error with a next step', () =>
    withServer(handleRequest, async (address) => {
      expect(await runCommand(['explain', 'n9', '--api', address])).toEqual({
        code: 1,
        out: '',
        err: `murmur: No node called n9 is known here. \`murmur status --api ${address}\` lists the node names.\n`,
      })
    }))

  test('an unknown route is reported as an outdated agent', () =>
    withServer(
      (_, response) => {
        const message = 'There is nothing at GET /v1/ranges.'
        sendJson(
          response,
          { error: { code: 'route.unknown', message, next: 'See the routes.' } },
          404,
        )
      },
      async (address) => {
        const { code, err } = await runCommand(['describering', 'shop', '--api', address])
        expect(code).toBe(1)
        expect(err).toContain('nothing at GET /v1/ranges. This agent is older')
      },
    ))

  test('leave confirms that the agent is leaving', () =>
    withServer(handleRequest, async (address) => {
      const { code, out } = await runCommand(['leave', '--api', address])
      expect(code).toBe(0)
      expect(out).toBe(
        `The agent at ${address} is leaving and will exit. The other nodes are notified.\n`,
      )
    }))

  test('a response with an unexpected shape is an error', () =>
    withServer(
      (_, response) => sendJson(response, { hello: 'world' }),
      async (address) => {
        const { code, err } = await runCommand(['status', '--api', address])
        expect(code).toBe(1)
        expect(err).toContain('to /v1/status (')
      },
    ))

  test('a 200 response from a server that is not an agent does not count as success', () =>
    withServer(
      (_, response) => sendJson(response, {}),
      async (address) => {
        for (const words of ['tag set role=db', 'drain', 'repair now', 'join 127.0.0.1:1'])
          expect(await runCommand([...words.split(' '), '--api', address])).toEqual({
            code: 1,
            out: '',
            err: `murmur: ${address} responded with HTTP status 200. Check that it is a murmur agent.\n`,
          })
      },
    ))

  test('a non-JSON response is reported as not coming from an agent', () =>
    withServer(
      (_, response) => void response.writeHead(500).end('<html>'),
      async (address) => {
        const { code, err } = await runCommand(['info', '--api', address])
        expect(code).toBe(1)
        expect(err).toBe(
          `murmur: ${address} responded with HTTP status 500. Check that it is a murmur agent.\n`,
        )
      },
    ))
})

describe('an unreachable agent', () => {
  const commands = ['status', 'info', 'gossipinfo', 'failuredetector', 'events', 'leave']
  test.each(commands)('makes %s fail with a one-line error and exit code 1', async (command) => {
    const { code, out, err } = await runCommand([command, '--api', '127.0.0.1:2'])
    expect(code).toBe(1)
    expect(out).toBe('')
    expect(err).toBe(
      'murmur: Cannot reach an agent at 127.0.0.1:2 (connection refused). If the agent listens ' +
        'elsewhere, give its address with --api or MURMUR_API. If none is running, start one with ' +
        '`murmur agent` or `murmur local up`.\n',
    )
  })

  test.each(['status', 'events'])(
    'is not blamed by %s if the API token file is unreadable',
    async (command) => {
      process.env['MURMUR_TOKEN_FILE'] = '/nowhere/at/all/token'
      try {
        const { code, err } = await runCommand([command, '--api', '127.0.0.1:2'])
        expect(code).toBe(1)
        expect(err).toMatch(/^murmur: Cannot read the API token in \/nowhere\/at\/all\/token: /)
      } finally {
        delete process.env['MURMUR_TOKEN_FILE']
      }
    },
  )

  test('is reported as a DNS failure if its name does not resolve', async () => {
    const { code, err } = await runCommand(['status', '--api', 'nowhere.invalid:7980'])
    expect(code).toBe(1)
    expect(err).toMatch(/nowhere\.invalid:7980 \((unknown host|temporary DNS)/)
  })
})

describe('usage errors', () => {
  const cases: readonly (readonly [string, readonly string[], string])[] = [
    ['an unknown command', ['statsu'], "unknown command 'statsu', did you mean status?"],
    [
      'an unknown local command',
      ['local', 'kil', 'n1'],
      "unknown command 'kil', did you mean kill?",
    ],
    ['an unknown flag', ['status', '--jsn'], "unknown option '--jsn', did you mean --json?"],
    ['an unknown flag of the agent', ['agent', '--seed', 'a:1'], 'did you mean --seeds?'],
    ['a missing argument', ['explain'], "missing required argument 'node'"],
    ['too many arguments', ['status', 'ks', 'now'], 'too many arguments'],
    ['a flag without its value', ['status', '--api'], 'argument missing'],
    ['an invalid address', ['status', '--api', '::::'], '--api :::: is not valid'],
    ['a port alone', ['status', '--api', '7980'], 'HOST:PORT or a URL, such as 127.0.0.1:7980'],
    ['an invalid count', ['local', 'up', '-n', '0'], 'from 1 to 200'],
    ['an invalid port', ['local', 'up', '--base-port', '80'], 'from 1024 to 65535'],
    ['an invalid time', ['local', 'up', '--for', 'soon'], 'seconds from'],
    ['an invalid ratio', ['rebalance', '--max-imbalance', '1,1'], 'from 1.001 to 10'],
    ['a base port that is too high', ['local', 'up', '--base-port', '65530'], '65497'],
  ]
  test.each(cases)('print one line and exit with 2 for %s', async (_, args, expected) => {
    const { code, out, err } = await runCommand(args)
    expect(code).toBe(2)
    expect(out).toBe('')
    expect(err).toContain(expected)
    expect(err.startsWith('murmur: ')).toBe(true)
    expect(err.trimEnd().split('\n')).toHaveLength(1)
  })

  test('list all invalid agent settings at once, with their valid ranges', async () => {
    const { code, err } = await runCommand([
      'agent',
      '--tokens',
      '1025',
      '--bind',
      'here',
      '--profile',
      'x',
    ])
    expect(code).toBe(2)
    expect(err).toContain('3 settings are invalid')
    expect(err).toContain('--tokens: "1025" is not valid; expected 0 to 1024 tokens')
    expect(err).toContain('--bind: "here" is not valid; expected HOST:PORT')
    expect(err).toContain('--profile: "x" is not valid; expected one of lan, calm, wan')
  })

  test('warn that --for has no effect with --detach', async () => {
    const args = ['local', 'up', '--detach', '--for', '9', '--base-port', '65530']
    const { err } = await runCommand(args)
    expect(err).toMatch(/^--for has no effect with --detach.* local down`\.\n/)
  })

  test('print the help on stderr if no command is given', async () => {
    const { code, out, err } = await runCommand([])
    expect({ code, out }).toEqual({ code: 2, out: '' })
    expect(err).toContain('Usage: murmur')
  })
})

describe('commands and flags from nodetool, Serf, Consul and etcdctl', () => {
  const hinted = [...FOREIGN_COMMANDS].filter(([, { commandLine }]) => commandLine !== '')

  test.each(hinted)('%s suggests an existing murmur command', async (name, { commandLine }) => {
    const { code, out, err } = await runCommand(name.split(' '))
    expect({ code, out }).toEqual({ code: 2, out: '' })
    expect(err).toContain(`\`murmur ${commandLine}\``)
    const [words = ''] = /^[a-z]+( [a-z][a-z-]*)?/.exec(commandLine) ?? []
    const help = await runCommand(['help', ...words.split(' ')])
    expect(help.out).toContain(`Usage: murmur ${words}`)
  })

  test('the suggestion includes the node that was named', async () => {
    expect((await runCommand(['removenode', 'n3'])).err).toContain('`murmur remove n3`')
    expect((await runCommand(['force-leave', 'n3'])).err).toContain('`murmur forget n3`')
    expect((await runCommand(['force-leave', '-prune', 'n3'])).err).toContain(
      '`murmur forget NODE`',
    )
  })

  const misplacedAddressCases: readonly (readonly [string, string])[] = [
    ['-h 10.0.0.1 -p 7980 status', 'status --api 10.0.0.1:7980'],
    ['-h 10.0.0.1 endpoints shop a', 'endpoints shop a --api 10.0.0.1'],
    ['-p 7981 info -T', 'info -T --api 127.0.0.1:7981'],
    ['--host ::1 --port 7980 -u me -pw secret kv get shop a', "kv get shop a --api '[::1]:7980'"],
    ['-h ::1 status', "status --api '[::1]'"],
    ['-h n2 -p 7199 removenode n3', 'remove n3 --api n2:7199'],
    ['--api n2 lock a -- echo hi', 'lock a --api n2 -- echo hi'],
    ['--api n2 status -r', 'status -r --api n2'],
    ['--endpoints=10.0.0.1:7980,10.0.0.2:7980 del a', 'kv delete KEYSPACE KEY --api 10.0.0.1:7980'],
    ['-rpc-addr=10.0.0.1:7980 members', 'status --api 10.0.0.1:7980'],
  ]
  test.each(misplacedAddressCases)('murmur %s suggests the --api form', async (input, words) => {
    const { code, out, err } = await runCommand(input.split(' '))
    expect({ code, out }).toEqual({ code: 2, out: '' })
    expect(err).toBe(`murmur: Name the agent after the command: \`murmur ${words}\`.\n`)
  })

  test('-h still prints help, before or after a command', async () => {
    for (const args of [['-h'], ['-h', 'status'], ['-h', '10.0.0.1'], ['-h', 'local', 'up']])
      expect(await runCommand(args)).toMatchObject({ code: 0, err: '' })
    expect((await runCommand(['status', '-h'])).out).toContain('Usage: murmur status')
  })

  test('two-word commands get their own suggestion', async () => {
    expect((await runCommand(['member', 'remove', 'n3'])).err).toContain('`murmur remove n3`')
    expect((await runCommand(['tags', '-delete', 'role'])).err).toContain('`murmur tag delete KEY`')
    expect((await runCommand(['snapshot', 'status', 'x'])).err).toContain(
      '`murmur snapshot list FILE`',
    )
    expect((await runCommand(['services', 'register', 'web.json'])).err).toContain('service add')
    expect((await runCommand(['lease', 'grant', '5'])).err).toContain('no equivalent of `lease`')
  })

  test('flags before the command get a corrected command line', async () => {
    expect(await runCommand(['--json', 'status', '-r'])).toEqual({
      code: 2,
      out: '',
      err: 'murmur: Put flags after the command: `murmur status -r --json`.\n',
    })
    expect((await runCommand('--try lock a -- ls'.split(' '))).err).toContain('lock a --try -- ls`')
    const quoted = await runCommand(['--json', 'kv', 'put', 'shop', "it's", 'a -- b'])
    expect(quoted.err).toContain(`shop 'it'\\''s' 'a -- b' --json`)
    expect((await runCommand(['--jsn', 'status'])).err).toContain("unknown option '--jsn'")
  })

  test('a build without a group of commands gets no hints in place of its subcommands', () => {
    const program = new MurmurProgram('murmur')
    addForeignCommands(program)
    const names = program.commands.map((command) => command.name())
    expect(names).toEqual([...FOREIGN_COMMANDS.keys()].filter((name) => !name.includes(' ')))
  })

  test('foreign commands are not listed in the help', async () => {
    const { out } = await runCommand(['help', '--all'])
    expect(out).not.toMatch(/removenode|force-leave/)
  })
})

describe('help and version', () => {
  test('--help lists fourteen commands, `ring` among them, in 40 lines of 80 columns', async () => {
    const { code, out } = await runCommand(['--help'])
    const lines = out.trimEnd().split('\n')
    expect(code).toBe(0)
    expect(lines.length).toBeLessThanOrEqual(40)
    expect(lines.filter((line) => line.length > 80)).toEqual([])
    expect(lines.filter((line) => /^ {2}[a-z]/.test(line))).toHaveLength(14)
    expect(out).toMatch(/^ {2}ring /m)
    expect(await runCommand(['help'])).toEqual({ code, out, err: '' })
  })

  test('`help --all` lists every command, and `help COMMAND` describes it', async () => {
    const { out } = await runCommand(['help', '--all'])
    const names = buildProgram(new FakeContext()).commands.map((command) => command.name())
    for (const name of names.filter((each) => !FOREIGN_COMMANDS.has(each))) {
      expect(out).toContain(`\n  ${name} `)
      expect((await runCommand(['help', name])).out).toContain(`Usage: murmur ${name}`)
    }
    const nested = await runCommand(['help', 'keyspace', 'create'])
    expect(nested).toEqual(await runCommand(['keyspace', 'create', '--help']))
  })

  test('`help COMMAND` succeeds as `COMMAND --help` does', async () => {
    expect(await runCommand(['help', 'status'])).toEqual(await runCommand(['status', '--help']))
    expect((await runCommand(['help', 'statsu'])).code).toBe(2)
  })

  test('every command has help with an example', async () => {
    const words = ['agent', 'local', 'local up', 'status', 'explain', 'info', 'gossipinfo']
    for (const name of [...words, 'failuredetector', 'events', 'leave', 'drain', 'completion']) {
      const { code, out } = await runCommand([...name.split(' '), '--help'])
      expect(code).toBe(0)
      expect(out).toContain('Examples:')
    }
  })

  test('agent --help leads with examples and the main settings, and --help-all has every flag', async () => {
    const listFlags = (help: string) => help.match(/(?<=^ {2})--[\w-]+/gm)
    const { out: short } = await runCommand(['agent', '--help'])
    const main = [...MAIN_KEYS.map(flagName), '--config', '--check', '--help-all']
    expect(listFlags(short)).toEqual(main)
    expect(short.split('  --name <NAME>')[0]).toMatch(/agent .*--new[^]*agent .*--join/)

    const { code, out: long } = await runCommand(['agent', '--help-all'])
    expect(code).toBe(0)
    expect(listFlags(long)?.slice(0, main.length)).toEqual(main)
    expect(listFlags(long)).toEqual(
      expect.arrayContaining(Object.keys(agentSettings).map(flagName)),
    )
    expect(long).toContain('--profile <lan|calm|wan>')
    expect(long).toContain('--probe-period <ms>')
    // Normalize whitespace, because the help text is wrapped.
    expect(long.replace(/\s+/g, ' ')).toContain('(0 to 1024 tokens; default 16)')
  })

  test('version prints the bare version on stdout and the feature level on stderr', async () => {
    const { code, out, err } = await runCommand(['version'])
    expect(code).toBe(0)
    expect(out).toMatch(/^\d+\.\d+\.\d+\n$/)
    expect(JSON.parse((await runCommand(['version', '--json'])).out)).toEqual({
      version: out.trim(),
      commit: null,
      featureLevel: MAX_FEATURE_LEVEL,
      node: process.version,
    })
    expect(err).toContain(String(MAX_FEATURE_LEVEL))
    expect((await runCommand(['--version'])).out).toBe(out)
  })
})

describe('completion', () => {
  const candidates = async (...words: readonly string[]): Promise<string[]> => {
    const printed: string[] = []
    const log = jest.spyOn(console, 'log').mockImplementation((text: unknown) => {
      printed.push(String(text).split('\t')[0] ?? '')
    })
    await runCommand(['complete', '--', ...words])
    log.mockRestore()
    return printed.filter((word) => !word.startsWith(':'))
  }

  test('offers commands, flags and enumerated values', async () => {
    expect(await candidates('sta')).toEqual(['status'])
    expect(await candidates('local', 're')).toEqual(['resume', 'restart'])
    expect(await candidates('status', '--w')).toEqual(['--watch'])
    expect(await candidates('agent', '--profile', '')).toEqual(['lan', 'calm', 'wan'])
  })

  test.each(['bash', 'zsh', 'fish'])('prints a script for %s', async (shell) => {
    const log = jest.spyOn(console, 'log').mockImplementation(() => undefined)
    const { code, out } = await runCommand(['completion', shell])
    expect(code).toBe(0)
    expect(out + String(log.mock.calls[0]?.[0])).toContain('murmur complete -- ')
    log.mockRestore()
  })

  test('has no script for other shells', async () => {
    const { code, err } = await runCommand(['completion', 'tcsh'])
    expect(code).toBe(2)
    expect(err).toContain('Allowed choices are zsh, bash, fish')
  })
})
