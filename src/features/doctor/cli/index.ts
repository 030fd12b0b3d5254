/** Declares `murmur doctor`. */
import type { Command } from 'commander'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { FeatureCommands } from '../../../cli/feature-commands.ts'
import { defineQueryCommand, type QueryOptions } from '../../../cli/query-options.ts'

export const commands: FeatureCommands = { groups: { 'Inspect and operate': [addDoctorCommand] } }

function addDoctorCommand(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'doctor', 'diagnose cluster problems and suggest fixes')
    .option('--exit-code', 'exit with 1 if a finding is critical, or a quorum is still unknown')
    .addHelpText('after', DOCTOR_NOTES)
    .action(async (options: QueryOptions & { exitCode?: true }) => {
      const { runDoctor } = await import('./run-doctor.ts')
      await runDoctor(options, context)
    })
}

const DOCTOR_NOTES = `
A critical finding causes or threatens an outage, a loss of data or unauthorized
access. Every finding has a stable code, which the runbook explains.

Examples:
  murmur doctor
  murmur doctor --exit-code > /dev/null || echo 'check the cluster'
  murmur doctor --json | jq -r '.findings[].code'
`
