/** Tests the book's skeletons and solutions in Go. */
import { afterAll, describe, test } from '@jest/globals'
import { SEED } from '../../book/course/report.ts'
import { seeds } from '../harness/soak.ts'
import { testMembershipPorts } from './membership-ports.ts'
import { Project } from './project.ts'
import { hasGo } from './reader.ts'

const describeIfInstalled = hasGo() ? describe : describe.skip

const project = new Project('go')
afterAll(() => project.remove())

describeIfInstalled('the course in Go', () => {
  test.each(['gofmt -l .', 'go vet ./...'])('%s finds nothing', (command) => project.lint(command))

  testMembershipPorts(project, seeds(SEED, 8, 9))
})
