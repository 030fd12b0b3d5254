/**
 * Parses YAML and JSON with limits on nesting and aliases that no real configuration approaches.
 * Without them, 100,000 nested brackets would crash the process.
 */
import { Lexer, parseDocument, Parser, type Document } from 'yaml'
import { DEEPEST, isTooDeep, TOO_DEEP } from '../../base/json.js'
import { errorText } from '../../base/thrown.js'

/** Far more alias expansions than a handwritten file needs. */
const ALIASES = 100

/**
 * @param options the `failsafe` schema reads every value as literal text
 * @throws {TypeError} if the nesting is too deep. Other problems are reported in the document's
 *   `errors`.
 */
export function documentOf(text: string, options: { schema?: 'failsafe' } = {}): Document {
  const parser = new Parser()
  for (const lexeme of new Lexer().lex(text)) {
    Array.from(parser.next(lexeme))
    // The parser's stack holds the document itself and the token being read, beside the open brackets.
    if (parser.stack.length > DEEPEST + 2) throw new TypeError(TOO_DEEP)
  }
  return parseDocument(text, options)
}

/** @throws {TypeError} if aliases expand too far or refer to their own container */
export function valueOf(document: Document): unknown {
  try {
    const value: unknown = document.toJS({ maxAliasCount: ALIASES })
    if (isTooDeep(value)) throw new TypeError(TOO_DEEP)
    return value
  } catch (error) {
    // A few lines of nested aliases can expand to gigabytes ("billion laughs").
    if (!errorText(error).startsWith('Excessive alias')) throw error
    throw new TypeError(
      `the YAML aliases expand to more than ${ALIASES} values; replace them with literal values`,
    )
  }
}
