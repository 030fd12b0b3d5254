/**
 * `npm run release`: builds all release files into `release/`: the npm package, and Linux
 * archives, pip wheels, .deb and .rpm packages that include Node, plus checksums. The files that this
 * machine can run are then installed outside the checkout and smoke-tested with an agent. Nothing
 * is published; that is a manual step.
 *
 *   npm run package                        only one package, for this machine
 *   npm run release -- --repository URL    the public repository, linked from the registry pages
 */
import { manifest } from './node-version.mjs'
import { spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync } from 'node:fs'
import { rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { build } from './build.ts'
import { root, runTypeScript } from './run.ts'

/**
 * The nodejs.org build included in the Linux packages. It is taken from npm, whose packages include
 * its licence. .ci/run reads the version from here, so the packages bundle what CI tests.
 */
const BUNDLED_NODE = {
  version: '26.15.1',
  processors: {
    x64: 'sha512-82fwYN3CqtVzekJVN9X42nvUc15qwR7kfgT0+njmxH/edUbwyqicOE+8pZ0CMxFqb1lZRi6kUjpoN7JQ5fkmLQ==',
    arm64:
      'sha512-NK7EaNKQmgpHGI3bk48eZsXdgLUlg5Bj3kFw0xZqdDcNnZqlIZzcmUeR9NmMTIanFSIpVzrcTi9zOzfdFoyxFQ==',
  },
}
const folder = join(root, 'release')
const work = mkdtempSync(join(tmpdir(), 'murmur-release-'))
/** An empty Python virtual environment, which has pip even if the system does not. */
const venv = join(work, 'environment')
const bin = join(venv, 'bin')

try {
  const { values } = parseArgs({
    options: { repository: { type: 'string' }, 'this-machine': { type: 'boolean' } },
  })
  if (values['this-machine'] && values.repository !== undefined)
    throw new Error('--repository applies only to a full release')
  await (values['this-machine'] ? packageForThisMachine() : release(values.repository))
} catch (error) {
  console.error(`The release failed: ${error instanceof Error ? error.message : String(error)}`)
  process.exitCode = 1
} finally {
  rmSync(work, { recursive: true, force: true })
}

/** Builds one package: the .deb or .rpm if this machine installs those, otherwise the archive. */
async function packageForThisMachine() {
  const processor = process.arch
  if (process.platform !== 'linux' || (processor !== 'x64' && processor !== 'arm64'))
    throw new Error('packages are for Linux on x64 or ARM64; elsewhere, install with npm')
  const format = isInstalled('dpkg') ? 'deb' : isInstalled('rpmbuild') ? 'rpm' : 'archive'
  await buildFromScratch()
  const content = join(work, 'content')
  const output = join(work, 'output')
  run('sh', [join(root, 'deploy/pack.sh'), content], root)
  writeHelp(join(content, 'share'))
  const node = downloadNode(processor, BUNDLED_NODE.processors[processor])
  mkdirSync(output)
  const args = [content, node, output, manifest.version, processor]
  run(findPython(), [join(root, 'scripts/linux.py'), `--only=${format}`, ...args], root)
  cpSync(output, folder, { recursive: true })
  console.log(`Built release/${readdirSync(output).join()}`)
}

async function buildFromScratch() {
  // Otherwise chunks of earlier builds would be packed too.
  rmSync(join(root, 'dist'), { recursive: true, force: true })
  if (!(await build({ library: true }))) throw new Error('the build failed, see above')
}

/** @returns a folder with the files of its npm package */
function downloadNode(processor: string, integrity: string): string {
  const name = `node-linux-${processor}`
  run(
    'npm',
    ['pack', '--silent', `${name}@${BUNDLED_NODE.version}`, '--pack-destination', work],
    work,
  )
  const file = join(work, `${name}-${BUNDLED_NODE.version}.tgz`)
  const found = `sha512-${createHash('sha512').update(readFileSync(file)).digest('base64')}`
  if (found !== integrity) throw new Error(`${name} does not match its pinned checksum`)
  const directory = join(work, name)
  mkdirSync(directory)
  run('tar', ['-xzf', file, '-C', directory, '--strip-components=1'], work)
  return directory
}

async function release(repository: string | undefined) {
  const links = repository === undefined ? undefined : createPackageLinks(repository)
  await buildFromScratch()
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder)
  run('npm', ['pack', '--silent', '--ignore-scripts', '--pack-destination', folder], root)
  const [packed = ''] = readdirSync(folder)
  const content = join(work, 'content')
  run('sh', [join(root, 'deploy/pack.sh'), content], root)
  rewriteManifest(links, packed, content)
  writeHelp(join(content, 'share'))
  for (const [processor, integrity] of Object.entries(BUNDLED_NODE.processors)) {
    console.log(`Making the files for Linux on ${processor} ...`)
    const node = downloadNode(processor, integrity)
    const args = [content, node, folder, manifest.version, processor]
    run(findPython(), [join(root, 'scripts/linux.py'), ...args], root)
    run(findPython(), [join(root, 'scripts/wheel.py'), ...args], root)
  }
  const warnings = [
    ...(makeImage(content) ? [] : ['There is no image without podman and debian:bookworm-slim.']),
    ...(links
      ? []
      : ['Without --repository URL the pages of registries have no links and pictures.']),
    ...(isInstalled('rpmbuild') ? [] : ['There is no .rpm without rpmbuild.']),
  ]
  const names = readdirSync(folder).sort()
  const sums = names.map((name) => `${sha256File(join(folder, name))}  ${name}\n`)
  writeFileSync(join(folder, 'SHA256SUMS'), sums.join(''))

  console.log(`Trying ${packed} in an empty project ...`)
  const project = join(work, 'project')
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  run('npm', ['install', '--silent', '--ignore-scripts', join(folder, packed)], project)
  await smokeTestAgent('npx', ['--no', 'murmuration-cluster'], project)
  const program = "import { runAgent } from 'murmuration-cluster'; console.log(typeof runAgent)"
  run(process.execPath, ['--input-type=module', '--eval', program], project)

  const archive = `murmur-${manifest.version}-linux-${process.arch}`
  if (process.platform === 'linux' && names.includes(`${archive}.tar.gz`)) {
    console.log(`Trying ${archive}.tar.gz, without this Node ...`)
    run('tar', ['-xzf', join(folder, `${archive}.tar.gz`), '-C', work], work)
    await smokeTestAgent(join(work, archive, 'bin/murmur'), [], work, {
      PATH: '/usr/bin:/bin',
      HOME: work,
    })

    console.log('Trying the wheel in an empty environment, without this Node ...')
    run(findPython(), ['-m', 'venv', venv], work)
    const fromRelease = ['--no-index', '--find-links', folder, 'murmuration-cluster']
    run(join(bin, 'pip'), ['install', '--quiet', ...fromRelease], work)
    await smokeTestAgent(join(bin, 'murmur'), [], work, { PATH: bin, HOME: work })
  }
  console.log(
    [`release/ has`, ...[...names, 'SHA256SUMS'].map((name) => `  ${name}`), ...warnings].join(
      '\n',
    ),
  )
  console.log(formatPublishingInstructions(packed))
  runTypeScript('bench/check-source.ts', [])
}

function isInstalled(program: string) {
  return spawnSync(program, ['--version'], { stdio: 'ignore' }).status === 0
}

/** @param repository the web URL of a repository on GitHub, GitLab or a similar host */
function createPackageLinks(repository: string) {
  if (!/^https:\/\/[^\s/]+\/\S+$/.test(repository))
    throw new Error(`--repository takes https://HOST/OWNER/NAME, not ${repository}`)
  const page = repository.replace(/(\.git)?\/?$/, '')
  return {
    repository: { type: 'git', url: `git+${page}.git` },
    homepage: page,
    bugs: { url: `${page}/issues` },
  }
}

/**
 * Rewrites package.json, in the npm package and in the content of the other packages. It gets the
 * repository's links, and loses the scripts: they work only in a checkout, and npm warns of `prepare`.
 */
function rewriteManifest(links: object | undefined, packed: string, content: string) {
  run('tar', ['-xzf', join(folder, packed), '-C', work], work)
  const unpacked = join(work, 'package')
  const text = JSON.stringify({ ...manifest, ...links, scripts: undefined }, null, 2)
  for (const directory of [unpacked, content])
    writeFileSync(join(directory, 'package.json'), `${text}\n`)
  run('npm', ['pack', '--silent', '--pack-destination', folder], unpacked)
}

/**
 * Builds the container image for this architecture, for `docker load` or `podman load`. It is
 * uncompressed, because podman 4 cannot load compressed archives. It uses the Docker format,
 * because OCI has no health check, which deploy/compose.yaml relies on.
 *
 * @param content together with the bundled Node, replaces the Dockerfile's first stage
 * @returns whether an image was built
 */
function makeImage(content: string): boolean {
  if (!isInstalled('podman')) return false
  console.log('Making the image ...')
  const name = `murmur:${manifest.version}`
  const file = join(folder, `murmur-${manifest.version}-image-${process.arch}.tar`)
  const stage = join(work, 'stage')
  const saved = join(work, 'saved.tar')
  const from = ['--file', 'deploy/Dockerfile', '--build-context', `build=${stage}`]
  // The build downloads packages, so it uses the host's network.
  const options = [
    '--quiet',
    '--no-cache',
    '--format',
    'docker',
    '--network',
    'host',
    '--timestamp',
    '1577836800',
  ]
  try {
    cpSync(content, join(stage, 'murmur'), { recursive: true, verbatimSymlinks: true })
    cpSync(join(work, `node-linux-${process.arch}/bin/node`), join(stage, 'usr/local/bin/node'))
    run('podman', ['build', ...options, ...from, '--tag', name, 'deploy'], root)
    run('podman', ['save', '--quiet', '--format', 'docker-archive', '--output', saved, name], root)
    run(findPython(), [join(root, 'scripts/image.py'), saved, file], root)
    // Reload, so that pushing this tag pushes the same image as the file.
    run('podman', ['load', '--quiet', '--input', file], root)
    return true
  } catch {
    return false
  }
}

function formatPublishingInstructions(packed: string) {
  const { version } = manifest
  return `Nothing was published. To publish, run
  npm publish release/${packed}
  twine upload release/*.whl
  podman push murmur:${version} REGISTRY/murmur:${version}
and upload the other files together with SHA256SUMS.`
}

/**
 * Writes shell completion scripts, and a man page generated from the CLI help.
 *
 * @param share the output folder
 */
function writeHelp(share: string) {
  mkdirSync(share)
  const cliOutput = (...args: string[]) =>
    spawnSync(process.execPath, [join(root, 'dist/murmur.js'), ...args], { encoding: 'utf8' })
      .stdout
  for (const shell of ['bash', 'zsh', 'fish'])
    writeFileSync(join(share, `murmur.${shell}`), cliOutput('completion', shell))
  // troff treats a leading dot or quote as a request, and prints an unescaped minus as a hyphen.
  const escapeTroff = (text: string) =>
    text
      .replaceAll('\\', '\\e')
      .replaceAll('-', '\\-')
      .replace(/^(?=[.'])/gm, '\\&')
  const page = [
    `.TH MURMUR 1 "" "Murmuration ${manifest.version}"`,
    '.SH NAME',
    `murmur \\- ${escapeTroff(manifest.description)}`,
    ...['.SH COMMANDS', '.nf', escapeTroff(cliOutput('help', '--all')), '.fi'],
    ...['.SH MURMUR AGENT', '.nf', escapeTroff(cliOutput('agent', '--help-all')), '.fi'],
  ]
  writeFileSync(join(share, 'murmur.1'), `${page.join('\n')}\n`)
}

function run(command: string, args: readonly string[], cwd: string) {
  const { status, error } = spawnSync(command, args, {
    cwd,
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  if (status !== 0)
    throw new Error(`${command} ${args[0]} failed${error ? `: ${error.message}` : ''}`)
}

/** Starts an agent, waits until it is ready, and stops it. */
async function smokeTestAgent(
  command: string,
  args: readonly string[],
  cwd: string,
  env?: Record<string, string>,
) {
  const flags = ['agent', '--bind', '127.0.0.1:0', '--api', '127.0.0.1:0', '--log-format', 'json']
  const stdio = ['ignore', 'pipe', 'inherit'] as ['ignore', 'pipe', 'inherit']
  const child = spawn(command, [...args, ...flags], { cwd, stdio, ...(env && { env }) })
  const ended = new Promise((resolve) => child.on('close', resolve))
  let pid = 0
  child.stdout.on('data', (chunk) => {
    const found = /"event":"agent.ready".*"pid":(\d+)/.exec(String(chunk))
    if (found === null) return
    pid = Number(found[1])
    // Signal the agent's own PID, because npx and pip's launcher may be wrapper processes.
    process.kill(pid, 'SIGTERM')
  })
  child.on('error', () => undefined)
  await ended
  if (pid === 0) throw new Error(`${command} started no agent`)
}

function sha256File(path: string) {
  return createHash('sha256').update(readFileSync(path)).digest('hex')
}

function findPython() {
  const own = process.env['PYTHON']
  if (own !== undefined && existsSync(own)) return own
  return 'python3'
}
