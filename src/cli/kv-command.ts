/** `murmur kv`: its sub-commands and flags. Their work is imported when they are called. */
import { Argument, Option, type Command } from 'commander'
import { LEVELS } from '../base/level.js'
import { apiOption, jsonOption } from './asking.js'
import { addRenamedOption } from './deprecated-names.js'
import type { FileOptions, KvOptions } from './kv/options.js'
import type { CommandContext } from './command-context.js'

const NOTES = `
Agents that were started with --kv keep the rows; the keyspace says how many copies there are of
each.

Examples:
  murmur keyspace create shop --replication dc1=3
  murmur kv put shop apple 0.80
  murmur kv get shop apple --consistency ALL
  murmur kv replicas shop apple
  murmur kv put shop report done --fencing-token nightly:7
  murmur kv import shop /usr/share/dict/words
  murmur kv verify shop /usr/share/dict/words --consistency ALL
`

const FILE_NOTES = `
In a .csv or .tsv file, as spreadsheets save it, the first column is the key and the rest the
value, without the quotes around it. In any other file each line is a key, and its value is the
number of the line. Empty lines are skipped; if a key comes twice, the last line counts. If the
file leaves something open, the command says before it writes what it assumes, and which flag
changes it.

Examples:
  murmur kv import shop prices.csv --header --columns name,price
  zcat prices.csv.gz | murmur kv import shop -
`

export function kvCommand(program: Command, context: CommandContext): void {
  const kv = program
    .command('kv')
    .description('rows of the built-in key-value store')
    .addHelpText('after', NOTES)
  const keyspace = new Argument('<keyspace>', 'the keyspace of the row')
  withFencingToken(sub(kv, 'put', 'write a row'))
    .addArgument(keyspace)
    .argument('<key>', 'its key')
    .argument('<value>', 'its value')
    .addOption(seen())
    .action(async (space: string, key: string, value: string, options: KvOptions) => {
      const { putRow } = await import('./kv/rows.js')
      await putRow(space, key, value, options, context)
    })
  withFencingToken(sub(kv, 'get', 'read a row'))
    .addArgument(keyspace)
    .argument('<key>', 'its key')
    .action(async (space: string, key: string, options: KvOptions) => {
      const { getRow } = await import('./kv/rows.js')
      await getRow(space, key, options, context)
    })
  withFencingToken(sub(kv, 'delete', 'delete a row'))
    .addArgument(keyspace)
    .argument('<key>', 'its key')
    .addOption(seen())
    .action(async (space: string, key: string, options: KvOptions) => {
      const { deleteRow } = await import('./kv/rows.js')
      await deleteRow(space, key, options, context)
    })
  kv.command('replicas')
    .description('which version of a row each replica has')
    .addOption(apiOption())
    .addOption(jsonOption())
    .addArgument(keyspace)
    .argument('<key>', 'its key')
    .action(async (space: string, key: string, options: KvOptions) => {
      const { printReplicas } = await import('./kv/rows.js')
      await printReplicas(space, key, options, context)
    })
  ofFile(sub(kv, 'import', 'write every row of a file'))
    .addArgument(keyspace)
    .argument('<file>', 'a word list, or a CSV; - reads standard input')
    .addHelpText('after', FILE_NOTES)
    .action(async (space: string, file: string, options: KvOptions & FileOptions) => {
      const { importFile } = await import('./kv/load.js')
      const { closeSource } = await import('./kv/source.js')
      await importFile(space, file, options, context).finally(() => closeSource(file, context))
    })
  ofFile(sub(kv, 'verify', 'check that every row of a file is in the keyspace'))
    .addArgument(keyspace)
    .argument('<file>', 'what was imported, with the same flags')
    .addHelpText('after', FILE_NOTES)
    .action(async (space: string, file: string, options: KvOptions & FileOptions) => {
      const { verifyFile } = await import('./kv/load.js')
      const { closeSource } = await import('./kv/source.js')
      await verifyFile(space, file, options, context).finally(() => closeSource(file, context))
    })
}

function seen(): Option {
  return new Option(
    '--seen <STAMP>',
    'write after this stamp: the `seen` of an earlier --json answer',
  )
}

function withFencingToken(command: Command): Command {
  const description = 'act as the holder of this lock; the row then rejects lower tokens'
  return addRenamedOption(command, new Option('--fencing-token <LOCK:TOKEN>', description))
}

/** Adds the options that say how the file of a command is to be read. */
function ofFile(command: Command): Command {
  return command
    .option('--header', 'the first row names the columns')
    .option('--no-header', 'the first row is one like the others')
    .option('--columns <KEY,VALUE>', 'which two of more columns, by number from 1 or by name')
    .option('--delimiter <CHARACTER>', 'what parts the columns; none for a list of words')
    .option(
      '--escapes',
      'a backslash escapes, as Cassandra, PostgreSQL and MySQL export: \\t, \\n, \\\\',
    )
    .option('--no-escapes', 'a backslash is a character like others')
    .option('--encoding <NAME>', 'of a file that is neither UTF-8 nor UTF-16, e.g. windows-1252')
}

function sub(kv: Command, name: string, description: string): Command {
  const level = new Option('--consistency <LEVEL>', 'consistency level')
  const command = kv.command(name).description(description)
  return addRenamedOption(command, level.choices(LEVELS).default('QUORUM'))
    .addOption(apiOption())
    .addOption(jsonOption())
}
