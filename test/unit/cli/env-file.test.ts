import { expect, test } from 'vitest'
import { secretsIn } from '../../../src/cli/deploy/env-file.ts'

const read = (text: string) => secretsIn(text, { generatedSecrets: [] }).values

test.each([String.raw`A="{\"k\":1}"`, 'A="{"k":1}"', 'A=pass#word', 'A="open\nB=1'])(
  '.env - rejects %s, which would be cut short',
  (text) => {
    expect(() => read(text)).toThrow('the value of A')
  },
)

test('.env - reads quotes, comments and several lines', () => {
  const text = `A='{"k":"#"}' # JSON\r\nB=plain # comment\nC="one\nD=x#y"\nE=\n`
  expect(read(text)).toEqual({ A: '{"k":"#"}', B: 'plain', C: 'one\nD=x#y', E: '' })
})

test.each(['A=1\nB: secret', 'A=-----BEGIN-----\nsecret\nsecret==', 'A=1\nsecret=='])(
  '.env - rejects %j without repeating it',
  (text) => {
    expect(() => read(text)).toThrow(/^nothing was imported(?!.*secret)/)
  },
)

test.each([`\${SECRET}`, `"x \${SECRET:-y}"`, '$SECRET', '`a$secret`', '$(cat secret)', String.raw`5\$`])(
  '.env - rejects the value %s, which other tools expand, without repeating it',
  (value) => {
    expect(() => read(`B=1\nA=${value}`)).toThrow(/^(?!.*secret).*the value of A .* single quotes/i)
  },
)

test('.env - accepts a $ that is in single quotes, names nothing, or is not imported', () => {
  const text = `A='\${B} $C'\nB=5$ # $A\nC="$5"\nDATABASE_URL=file:$HOME/db`
  expect(read(text)).toEqual({ A: `\${B} $C`, B: '5$', C: '$5' })
})
