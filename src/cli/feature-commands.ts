/** The interface through which a feature adds its commands to the CLI. */
import type { Command } from 'commander'
import type { CommandContext } from './command-context.ts'
import type { QueryOptions } from './query-options.ts'

/** The headings under which `murmur help --all` lists the commands, in order. */
export const HELP_GROUPS = [
  'Run',
  'Inspect and operate',
  'Change the ring',
  'Locks',
  'Key-value store',
  'Security',
  'Plan',
  'Simulate and replay',
  'Other',
] as const

/**
 * Declares the names, flags and help of some commands. It imports their implementation only when
 * one of them runs, so that no command pays for loading the others.
 */
type AddCommands = (program: Command, context: CommandContext) => void

export type CommandGroups = Partial<Record<(typeof HELP_GROUPS)[number], readonly AddCommands[]>>

/** Something other than a node that `murmur explain KIND NAME` describes, such as a lock. */
export interface ExplainSubject {
  readonly kind: string
  explain(name: string, options: QueryOptions, context: CommandContext): Promise<void>
  /** Runs for `murmur explain KIND` without a name, unless a node is called KIND. */
  explainAll?(options: QueryOptions, context: CommandContext): Promise<void>
}

export interface FeatureCommands {
  readonly groups?: CommandGroups
  readonly explainSubject?: ExplainSubject
}
