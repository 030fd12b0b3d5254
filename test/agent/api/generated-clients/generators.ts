/** Generates the clients of docs/clients.md, each with a driver that takes the same commands. */
import { execFile, spawnSync } from 'node:child_process'
import { cp, realpath, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'

const DRIVERS = 'test/agent/api/generated-clients'

const run = promisify(execFile)

/** Runs a driver with a URL, a command and its arguments, and returns what it prints. */
export type Driver = (args: readonly string[]) => Promise<{ readonly stdout: string }>

interface ClientGenerator {
  readonly language: string
  readonly isInstalled: boolean
  /** Generates the client from the `openapi.json` in a folder. */
  readonly generate: (folder: string) => Promise<Driver>
}

export const GENERATORS: readonly ClientGenerator[] = [
  {
    language: 'Go',
    isInstalled: ['openapi-generator-cli', 'go'].every((name) => findProgram(name) !== ''),
    generate: generateGo,
  },
  {
    language: 'Python',
    isInstalled: findProgram('openapi-python-client') !== '',
    generate: generatePython,
  },
]

async function generateGo(folder: string): Promise<Driver> {
  const generate = 'generate -g go -i openapi.json -o client'.split(' ')
  const moduleName = ['--git-host=example.com', '--git-user-id=murmur', '--git-repo-id=client']
  const onlyCode = '--global-property=apiDocs=false,modelDocs=false,apiTests=false'
  await run('openapi-generator-cli', [...generate, ...moduleName, onlyCode], { cwd: folder })
  const client = join(folder, 'client')
  await cp(join(DRIVERS, 'driver.go'), join(client, 'driver/driver.go'))
  const driver = join(folder, 'driver')
  const unoptimized = ['-gcflags=example.com/...=-N -l -dwarf=false', '-ldflags=-s']
  await run('go', ['build', ...unoptimized, '-o', driver, './driver'], { cwd: client })
  return (args) => run(driver, args)
}

async function generatePython(folder: string): Promise<Driver> {
  // The default hooks only format the code.
  await writeFile(join(folder, 'config.yaml'), 'post_hooks: []\n')
  const generate = 'generate --path openapi.json --config config.yaml'.split(' ')
  await run('openapi-python-client', generate, { cwd: folder })
  const driver = join(folder, 'murmuration-client/driver.py')
  await cp(join(DRIVERS, 'driver.py'), driver)
  // The generator's environment has the packages that its clients import.
  const python = join(dirname(await realpath(findProgram('openapi-python-client'))), 'python3')
  return (args) => run(python, [driver, ...args])
}

/** Returns '' if the program is not on the PATH. */
function findProgram(name: string): string {
  return spawnSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).stdout.trim()
}
