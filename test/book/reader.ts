/** What a reader of the book has installed. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Whether a command that prints a version succeeds, with at least this minor version. */
export function isInstalled(commandLine: string, minMinorVersion: number): boolean {
  const { stdout } = spawnSync(commandLine, { shell: true, encoding: 'utf8' })
  return Number(/\d\.(\d+)/.exec(stdout)?.[1]) >= minMinorVersion
}

export function hasGo(): boolean {
  return isInstalled('go version', 27)
}

export function hasRust(): boolean {
  return isInstalled('cargo --version', 100)
}

/** Only a JDK, not a runtime alone, can run a source file. */
export function hasJava(): boolean {
  const { stdout } = spawnSync('javac --version', { shell: true, encoding: 'utf8' })
  return Number(/\d+/.exec(stdout)?.[0]) >= 25
}

/**
 * Configures Cargo for the projects in and below a folder. A test neither debugs its programs nor
 * builds them twice, and the data for both doubles the time of a build.
 */
export function configureCargo(folder: string): void {
  mkdirSync(join(folder, '.cargo'))
  writeFileSync(
    join(folder, '.cargo/config.toml'),
    '[profile.dev]\ndebug = false\nincremental = false\n',
  )
}
