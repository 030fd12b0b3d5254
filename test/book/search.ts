/** Queries the search index of the built book. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'

/** Browser code that queries the index as mdBook's search box does, and returns the URLs found. */
const CREATE_SEARCH = `
  const index = elasticlunr.Index.load(search.index);
  (term) => index.search(term, search.search_options).map(({ ref }) => search.doc_urls[ref])`

type Search = (term: string) => string[]

export function loadSearch(folder: string): Search {
  const scripts = readdirSync(folder)
    .filter((name) => /^(elasticlunr|searchindex)/.test(name))
    .map((name) => readFileSync(join(folder, name), 'utf8'))
  const source = ['var window = this, search = {}', ...scripts, CREATE_SEARCH]
  return runInNewContext(source.join(';\n')) as Search
}
