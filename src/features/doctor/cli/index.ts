/** Declares `murmur doctor`. */
import type { Command } from 'commander'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { FeatureCommands } from '../../../cli/feature-commands.ts'
import { defineQueryCommand } from '../../../cli/query-options.ts'
import type { DoctorOptions } from './run-doctor.ts'

export const commands: FeatureCommands = { groups: { 'Inspect and operate': [addDoctorCommand] } }

function addDoctorCommand(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'doctor', 'diagnose cluster problems and suggest fixes')
    .option('--exit-code', 'exit with 1 if a finding is critical, or a quorum is still unknown')
    .option('--report <FILE>', 'also write an HTML page for a colleague, with the incidents')
    .option('--since <TIME>', 'the start of those incidents, as for `history` (default: 24h)')
    .addHelpText('after', DOCTOR_NOTES)
    .action(async (options: DoctorOptions) => {
      const { runDoctor } = await import('./run-doctor.ts')
      await runDoctor(options, context)
    })
}

const DOCTOR_NOTES = `
A critical finding causes or threatens an outage, a loss of data or unauthorized
access. Every finding has a stable code, which the runbook explains.

The report needs no network, and holds no key, token, row, output of a check or
value of an application's setting. It does hold names and addresses.

Examples:
  murmur doctor
  murmur doctor --report night.html --since 22:00
  murmur doctor --exit-code > /dev/null || echo 'check the cluster'
  murmur doctor --json | jq -r '.findings[].code'
`
