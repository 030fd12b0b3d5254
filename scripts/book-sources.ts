/**
 * An mdBook preprocessor that turns each repository file named in the text into a link. It copies
 * the file to book/src/source, from where mdBook publishes it, so the links work wherever the book
 * is hosted. It has no dependencies, because mdBook may run it in a fresh clone.
 */
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'

interface Book {
  items: { Chapter?: { path: string; content: string } }[]
}

const root = fileURLToPath(new URL('..', import.meta.url))

/** Matches fenced code and links, which stay as they are, or else captures a path in backticks. */
const SKIPPED_OR_PATH =
  /^```[\s\S]*?^```$|\[[^\]\n]*\]\(|`((?:src|simulations|test|book|bench|docs|examples|scripts)\/[\w./-]+)`/gm

/**
 * Copies a file for publishing. The suffix .txt makes browsers display it instead of saving it.
 *
 * @param path relative to the repository
 * @returns the copy's path in the book, or undefined if this is not a file
 */
function publish(path: string): string | undefined {
  const source = join(root, path)
  if (statSync(source, { throwIfNoEntry: false })?.isFile() !== true) return undefined
  // mdBook rewrites a link that contains .md into a link to an HTML page.
  const published = `source/${path.replace(/\.md$/, '')}.txt`
  const target = join(root, 'book/src', published)
  const content = readFileSync(source)
  // Rewriting an unchanged file could make `mdbook serve` rebuild in a loop.
  if (!existsSync(target) || !readFileSync(target).equals(content)) {
    mkdirSync(dirname(target), { recursive: true })
    writeFileSync(target, content)
  }
  return published
}

/** @param page the page's path in the book */
function linkSources(page: string, markdown: string): string {
  return markdown.replace(SKIPPED_OR_PATH, (match, path: string | undefined) => {
    const published = path === undefined ? undefined : publish(path)
    if (published === undefined) return match
    return `[${match}](${posix.relative(posix.dirname(page), published)})`
  })
}

// mdBook first calls `supports RENDERER`, and takes the exit code 0 as a yes.
if (process.argv[2] !== 'supports') {
  const [, book] = JSON.parse(await text(process.stdin)) as [unknown, Book]
  for (const { Chapter: chapter } of book.items)
    if (chapter !== undefined) chapter.content = linkSources(chapter.path, chapter.content)
  process.stdout.write(JSON.stringify(book))
}
