/** Extracts the commands from the runbook sections that the findings declare, and runs them. */
import { expect } from '@jest/globals'
import { renderFindings } from '../../../../book/workshop/finding-reference.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { awaitWithTimeout } from '../../../harness/until.ts'

export interface RunbookCommand {
  /** The code of the finding. */
  readonly code: string
  /** The arguments after `murmur`. */
  readonly line: string
  /** Whether it is part of the section's check, and so changes nothing. */
  readonly isCheck: boolean
}

export const RUNBOOK_COMMANDS: readonly RunbookCommand[] = renderFindings()
  .join('\n')
  .split(/^### /m)
  .flatMap((section) => {
    const [code = '', ...paragraphs] = section.split('\n')
    return paragraphs.flatMap((text) =>
      listCommandLines(text).map((line) => ({ code, line, isCheck: text.startsWith('- **Check') })),
    )
  })

/** Returns the arguments of each `murmur` command that a text quotes. */
export function listCommandLines(text: string): string[] {
  return [...text.matchAll(/`murmur ([^`]+)`/g)].map(([, line = '']) => line)
}

/** The words that the reader puts in place of a placeholder, or of a name from an example. */
export type Substitutions = Readonly<Record<string, string>>

/** Runs a command against an agent. It must end by itself, succeed and print something. */
export async function expectSuccess(
  api: string,
  line: string,
  substitutions: Substitutions = {},
): Promise<void> {
  const context = new FakeContext()
  context.env['MURMUR_API'] = api
  const args = line.split(' ').map((word) => substitutions[word] ?? word)
  const exitCode = await awaitWithTimeout(runCli(args, context), `the end of murmur ${line}`)
  const failure = exitCode === 0 ? undefined : context.err.text + context.out.text
  expect({ line, failure, isSilent: context.out.text === '' }).toEqual({ line, isSilent: false })
}

/** Runs the check of a finding against the agent that reports it. */
export async function runCheck(
  api: string,
  finding: { readonly code: string; readonly node?: string | undefined },
): Promise<void> {
  const substitutions = { n3: finding.node ?? 'n3', KEYSPACE: 'shop' }
  for (const { code, line, isCheck } of RUNBOOK_COMMANDS)
    if (isCheck && code === finding.code) await expectSuccess(api, line, substitutions)
}
