/** Installs the package into a project. From a git URL, npm builds and packs it, which needs an npm registry. */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as v from 'valibot'

const PackageLock = v.object({
  packages: v.record(v.string(), v.object({ dev: v.optional(v.boolean()) })),
})

/**
 * Creates a repository whose only commit has the working tree, with its uncommitted changes.
 * @returns the commit
 */
export function commitWorkingTree(repository: string): string {
  const git = (args: readonly string[]): string =>
    execFileSync('git', ['--git-dir', repository, ...args], { encoding: 'utf8' }).trim()
  git(['init', '--bare', '--quiet'])
  git(['--work-tree', '.', 'add', '--all'])
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.org']
  const commit = git([...author, 'commit-tree', '-m', 'The working tree', git(['write-tree'])])
  git(['update-ref', 'HEAD', commit])
  return commit
}

/**
 * Creates a project, and installs the package into it.
 * @param others packages to install too, in the versions that this project is developed with
 */
export function installFromGit(
  project: string,
  repository: string,
  others: readonly string[],
): void {
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  const packages = [`git+${pathToFileURL(repository).href}`, ...others.map(withInstalledVersion)]
  // The user's npm configuration must not stop `prepare` from running.
  const flags = ['--ignore-scripts=false', '--no-audit', '--no-fund', '--prefer-offline']
  execFileSync('npm', ['install', ...flags, ...packages], { cwd: project, stdio: 'pipe' })
}

/** Gives a project the packages that users get with ours, and no development dependency. */
export function copyRuntimeDependencies(project: string): void {
  const { packages } = v.parse(PackageLock, JSON.parse(readFileSync('package-lock.json', 'utf8')))
  for (const [path, { dev }] of Object.entries(packages))
    if (path !== '' && dev !== true) cpSync(path, join(project, path), { recursive: true })
}

function withInstalledVersion(name: string): string {
  const manifest: unknown = JSON.parse(readFileSync(`node_modules/${name}/package.json`, 'utf8'))
  return `${name}@${v.parse(v.object({ version: v.string() }), manifest).version}`
}
