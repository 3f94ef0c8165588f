/** The entry point of the console's second file, which code-area.tsx loads when an editor opens. */
import hljs from 'highlight.js/lib/core'
import standardSql from 'highlight.js/lib/languages/sql'

export interface Token {
  readonly text: string
  /** The scope in highlight.js, such as `keyword`. Undefined for plain text. */
  readonly kind: string | undefined
}

declare global {
  interface Window {
    highlightSql?: (sql: string) => readonly Token[]
  }
}

const SQLITE_KEYWORDS =
  `abort after analyze autoincrement before cascade conflict do explain generated glob if ignore
  index instead limit nothing plan pragma query reindex rename replace restrict returning stored strict transaction
  vacuum virtual`.split(/\s+/)

// The library knows standard SQL. Add SQLite's words and quoted names, and the functions of rules.
hljs.registerLanguage('sql', (api) => {
  const language = standardSql(api)
  const words = language.keywords as Record<string, string[]> // this grammar lists its words by scope
  words.keyword?.push(...SQLITE_KEYWORDS)
  words.type?.push('text')
  language.contains.unshift(
    { begin: /\[/, end: /]/ },
    { begin: /`/, end: /`/ },
    { scope: 'built_in', match: /\b(?:caller|claim|ifnull|iif|length|unixepoch|json_\w+)(?=\()/ },
  )
  return language
})

// The library returns HTML. Only its text and scopes reach the page, so SQL can never become markup.
window.highlightSql = (sql) => {
  const { value } = hljs.highlight(sql, { language: 'sql', ignoreIllegals: true })
  const { body } = new DOMParser().parseFromString(`<body>${value}`, 'text/html')
  return Array.from(body.childNodes, (node) => ({
    text: node.textContent ?? '',
    kind: node instanceof Element ? node.className.replace('hljs-', '') : undefined,
  }))
}
