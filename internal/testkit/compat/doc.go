// Package compat has only tests. They check the two promises to the users of a
// release: their programs keep working, and their data opens whole.
//
// The lists in testdata are the public surface. An entry that is gone or changed
// fails, and so does one that is not listed yet. This adds entries and removes none:
//
//	go test ./internal/testkit/compat -rewrite
//
// testdata also has data folders that released programs wrote; docs/development/testing.md lists their
// kinds. For a new release:
//
//	go test ./internal/testkit/compat -run 'TestGolden|TestIncomplete' -program /path/to/ottla -golden NAME
//
// testdata/buckets has backups of the releases. version-1 is that of 0.3.0. For a new release:
//
//	go test ./internal/testkit/compat -run 'TestBucket$' -program /path/to/ottla -bucket NAME
//
// The first releases have no tags. Tests and folders name them by their commits:
// 45e6103 is 0.1.0, 98f4c42 is 0.2.0, 79c4b2a is 0.3.0, ffafd0a is 0.4.0, 3ef33af is 0.5.0, 49d59e0 is 0.6.0,
// b382132 is 0.7.0, and f891da5 is 0.8.0.
//
// Start reading at checkList in list_test.go.
package compat
