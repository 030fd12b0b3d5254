/** Defines `murmur nodetool`, for scripts that were written for Cassandra's nodetool. */
import { InvalidArgumentError, Option, type Command } from 'commander'
import type { CommandContext } from '../command-context.ts'
import { usageError } from '../failure.ts'
import { buildApiAddress } from '../foreign-commands.ts'
import { defineQueryCommand, type QueryOptions } from '../query-options.ts'
import { KEYSPACE_HELP } from './ring-commands.ts'

const STATUS_NOTES = `
Prints only what nodetool status prints. A suspected node is shown as up, and a live node that
reports no load as 0 bytes. For a script that needs a program named nodetool, install a wrapper
that runs: exec murmur nodetool "$@"

Examples:
  murmur nodetool status
  murmur nodetool -h 10.0.0.2 -p 7980 status orders
`

const DETECTOR_NOTES = `
Phi is ? for a node that is down, and for one that this agent neither suspects nor monitors.

Examples:
  murmur nodetool failuredetector
`

export function addNodetoolCommand(program: Command, context: CommandContext): void {
  const nodetool = program
    .command('nodetool')
    .description("print output in the exact format of Cassandra's nodetool")
    .helpOption('--help')
    .option('-h, --host <HOST>', 'the host of the agent')
    .addOption(new Option('-p, --port <PORT>', "the port of the agent's API").argParser(parsePort))
    .option('--print-port', 'show addresses with their ports')
  const withTarget = <T extends QueryOptions>(options: T): T => {
    const { host, port } = nodetool.opts<NodetoolOptions>()
    const api = buildApiAddress(host, port)
    if (api !== undefined && options.api !== undefined)
      throw usageError('--api cannot be combined with --host or --port.')
    return { ...options, ...(api !== undefined && { api }) }
  }
  defineQueryCommand(nodetool, 'status', 'list the nodes as nodetool status does')
    .argument('[keyspace]', KEYSPACE_HELP)
    .option('-r, --resolve-ip', 'show node names instead of addresses')
    .addHelpText('after', STATUS_NOTES)
    .action(async (keyspace: string | undefined, options: QueryOptions & { resolveIp?: true }) => {
      const merged = {
        ...withTarget(options),
        ports: nodetool.opts<NodetoolOptions>().printPort === true,
      }
      return (await import('./queries.ts')).printNodetoolStatus(keyspace, merged, context)
    })
  defineQueryCommand(nodetool, 'failuredetector', 'list the values of phi as nodetool does')
    .addHelpText('after', DETECTOR_NOTES)
    .action(async (options: QueryOptions) => {
      const { printNodetoolFailureDetector } = await import('./failure-detector.ts')
      await printNodetoolFailureDetector(withTarget(options), context)
    })
}

interface NodetoolOptions {
  readonly host?: string
  readonly port?: string
  readonly printPort?: true
}

function parsePort(text: string): string {
  if (!/^\d{1,5}$/.test(text)) throw new InvalidArgumentError('Expected a port number.')
  return text
}
