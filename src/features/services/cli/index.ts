/** `murmur services` and `murmur service`: their names, flags and examples. */
import type { Command } from 'commander'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { FeatureCommands } from '../../../cli/feature-commands.ts'
import {
  defineQueryCommand,
  rejectEmptyApi,
  type QueryOptions,
} from '../../../cli/query-options.ts'

const INSTANCE_ID_HELP = 'the instance ID: NAME:PORT, unless another was set at registration'

export const commands: FeatureCommands = { groups: { 'Inspect and operate': [addServiceCommands] } }

function addServiceCommands(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'services', 'list service instances and their health')
    .argument('[name]', 'show only instances of this service')
    .option('--tag <TAG>', 'show only instances with this tag')
    .option('-w, --watch', 'stream changes, one per line, until Ctrl-C')
    .addHelpText('after', SERVICES_NOTES)
    .action(
      async (name: string | undefined, options: QueryOptions & { tag?: string; watch?: true }) => {
        const { listServices } = await import('./services.ts')
        await listServices(name, options, context)
      },
    )
  const service = program
    .command('service')
    .description('register, drain or deregister a service instance')
    .addHelpText('after', SERVICE_NOTES)
  defineQueryCommand(service, 'add', 'register a service instance with the agent')
    .argument('<service...>', "NAME:PORT, followed by checks and tags as for the agent's --service")
    .action(async (args: string[], options: QueryOptions) => {
      const { addService } = await import('./services.ts')
      await addService(args, options, context)
    })
  const actions = {
    drain: 'stop sending new requests to an instance, and wait for load balancers to notice',
    resume: 'return a drained instance to service',
    remove: 'deregister a service instance',
  } as const
  for (const action of ['drain', 'resume', 'remove'] as const) {
    const command = defineQueryCommand(service, action, actions[action])
      .argument('<id>', INSTANCE_ID_HELP)
      .action(async (id: string, options: QueryOptions) => {
        const { applyServiceAction } = await import('./services.ts')
        await applyServiceAction(action, id, options, context)
      })
    if (action !== 'resume') rejectEmptyApi(command)
  }
}

const SERVICES_NOTES = `
An instance is starting until its first check passes, and then up. DNS and the discovery API
return only instances that are up.

Examples:
  murmur services
  murmur services web --watch
  murmur services --json | jq -r '.services[] | select(.state == "up") | .address'
`

const SERVICE_NOTES = `
Examples:
  murmur service add web:8080 http=/health tag=blue
  murmur service drain web:8080 && systemctl restart web
`
