/** The appendices that are made, not written: every setting, and every command with its flags. */
import { renderSettingsPage } from '../../src/cli/settings-reference.ts'
import type { Book, Breach, Rule } from './book.ts'
import { commandsPage } from './command-reference.ts'

/** By path under book/src. */
export function appendicesNow(): Map<string, string> {
  return new Map([
    ['appendix/settings.md', renderSettingsPage()],
    ['appendix/commands.md', commandsPage()],
  ])
}

export const appendixRule: Rule = {
  name: 'the generated appendices are fresh',
  check: (book: Book): Breach[] =>
    [...appendicesNow()].flatMap(([path, text]) =>
      book.pages.get(path) === text
        ? []
        : [`${path} is not what is made now: npm run regenerate -- book`],
    ),
}
