/** Declares `murmur doctor`. */
import type { Command } from 'commander'
import type { CommandContext } from '../../../cli/command-context.js'
import type { FeatureCommands } from '../../../cli/feature-commands.js'
import { defineQueryCommand } from '../../../cli/queries/query.js'

export const commands: FeatureCommands = { groups: { 'Inspect and operate': [addDoctorCommand] } }

function addDoctorCommand(program: Command, context: CommandContext): void {
  defineQueryCommand<{ exitCode?: true }>(
    program,
    'doctor',
    'diagnose cluster problems and suggest fixes',
    async (_, options) => {
      const { runDoctor } = await import('./run-doctor.js')
      await runDoctor(options, context)
    },
  )
    .option('--exit-code', 'exit with 1 if there is a critical finding')
    .addHelpText('after', DOCTOR_NOTES)
}

const DOCTOR_NOTES = `
A critical finding blocks the ring or loses data, now or at the next failure.
Every finding has a stable code, which the runbook explains.

Examples:
  murmur doctor
  murmur doctor --exit-code > /dev/null || echo 'check the cluster'
  murmur doctor --json | jq -r '.findings[].code'
`
