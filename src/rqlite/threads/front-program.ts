/** What the API does in front threads, and its counterpart in the main thread. */
import type { DirectAnswers, FrontContext, FrontPart } from '../../http/index.ts'
import { LookupApplication, type LookupApplicationInit } from './lookup-application.ts'
import type { LookupAnswer, LookupQuestion } from './lookup-messages.ts'
import { LookupPart } from './lookup-part.ts'
import { WriteApplication, type WriteApplicationInit } from './write-application.ts'
import type { WriteAnswer, WriteQuestion } from './write-messages.ts'
import { answerWrite, type WritePartComponents } from './write-part.ts'

/** In a front thread. */
export function directAnswers(
  context: FrontContext,
  init: LookupApplicationInit & WriteApplicationInit,
): DirectAnswers {
  const lookups = new LookupApplication(context, init)
  const writes = new WriteApplication(context, init)
  return {
    answer: (request) => lookups.answer(request) ?? writes.answer(request) ?? context.main.answer(request),
    receive: (message) => {
      const answer = message as LookupAnswer | WriteAnswer // of `openPart`
      if (answer.kind === 'written') writes.receive(answer)
      else lookups.receive(answer)
    },
  }
}

/** In the main thread, for each front thread. */
export function openPart(components: WritePartComponents, post: (message: unknown) => void): FrontPart {
  const lookups = new LookupPart(() => components.node()?.lookups, post)
  return {
    receive: (message) => {
      const question = message as LookupQuestion | WriteQuestion // of `directAnswers`
      if (question.kind === 'write') void answerWrite(components, question).then(post)
      else lookups.receive(question)
    },
    close: () => lookups.close(),
  }
}
