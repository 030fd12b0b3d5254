/** `murmur snapshot`: a backup of a cluster as one file. */
import { Option, type Command } from 'commander'
import { LEVELS } from '../base/level.js'
import { apiOption, jsonOption } from './asking.js'
import { addRenamedOption } from './deprecated-names.js'
import type { CommandContext } from './command-context.js'
import type { RestoreOptions, SaveOptions } from './snapshot/options.js'

const NOTES = `
A snapshot has the keyspaces, the settings and every row of a cluster, each row once. Whoever can
read it can read all rows.

Examples:
  murmur snapshot save                        blue-20260301-083212.snapshot, in this folder
  murmur snapshot list *.snapshot             what is in each, and whether it is whole
  murmur snapshot restore blue.snapshot       into the cluster that is asked, of any size
  zcat blue.snapshot | head -3                lines of JSON
`

const RESTORE_NOTES = `
Missing keyspaces are created as they were. To change them, for example to keep another number of
copies, create them yourself first. Rows of the snapshot replace those in the cluster; other rows
stay. If the command breaks off, run it again.

Examples:
  murmur snapshot restore blue.snapshot
  murmur snapshot restore blue.snapshot --keyspace shop
`

export function snapshotCommand(program: Command, context: CommandContext): void {
  const snapshot = program
    .command('snapshot')
    .description('backups: keyspaces, settings and rows as one file')
    .addHelpText('after', NOTES)
  snapshot
    .command('save')
    .description('save the cluster into a new file')
    .addOption(apiOption())
    .addOption(jsonOption())
    .argument('[file]', 'the file to write (default: CLUSTER-TIME.snapshot)')
    .option('--partial', 'save what can be read, even if rows are missing because nodes are down')
    .action(async (file: string | undefined, options: SaveOptions) => {
      const { saveSnapshot } = await import('./snapshot/save.js')
      await saveSnapshot(file, options, context)
    })
  snapshot
    .command('list')
    .description('say what is in snapshots, and whether they are whole')
    .argument('<files...>', 'snapshots')
    .addOption(jsonOption())
    .action(async (files: readonly string[], options: { readonly json?: true }) => {
      const { listSnapshots } = await import('./snapshot/list.js')
      await listSnapshots(files, options, context)
    })
  const restore = snapshot
    .command('restore')
    .description('write what is in a snapshot into a cluster')
    .addOption(apiOption())
    .addOption(jsonOption())
    .argument('<file>', 'a snapshot')
    .option('--keyspace <NAME>', 'restore only this keyspace, and no settings')
    .addHelpText('after', RESTORE_NOTES)
    .action(async (file: string, options: RestoreOptions) => {
      const { restoreSnapshot } = await import('./snapshot/restore.js')
      await restoreSnapshot(file, options, context)
    })
  const level = new Option('--consistency <LEVEL>', 'consistency level of the writes')
  addRenamedOption(restore, level.choices(LEVELS).default('QUORUM'))
}
