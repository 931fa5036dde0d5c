package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// publish rewrites the chart and the generated sections of the pages.
func publish(repository string, rec *record) error {
	files, err := render(repository, rec)
	for path, text := range files {
		err = errors.Join(err, replaceFile(path, text))
	}
	return err
}

// republish is publish for saved results.
func republish(file string) error {
	rec, err := loadRecord(file)
	if err != nil {
		return err
	}
	return publish(root, rec)
}

// render returns the new content of each file.
func render(repository string, rec *record) (map[string]string, error) {
	if rec.file == memoryFile {
		return spliceAll(repository, map[string]string{}, map[string]map[string]string{
			"docs/reference/benchmarks.md": {"memory": rec.memoryTable(rows) + "\n" + rec.describeMemory()},
		})
	}
	page, err := newPlan("page", "all")
	if err != nil {
		return nil, err
	}
	headline, err := newPlan("readme", "etcd,redis,river,asynq")
	if err != nil {
		return nil, err
	}
	isTask := func(r row) bool { return r.name == "durable" }
	tasks := rec.peerTable(slices.DeleteFunc(slices.Clone(page.rows), func(r row) bool { return !isTask(r) }), page.peers)
	files := map[string]string{filepath.Join(repository, "docs/images/benchmarks.svg"): rec.chart()}
	return spliceAll(repository, files, map[string]map[string]string{
		"README.md": {"headline": rec.headlineTable(headline.rows, headline.peers) + "\n" + rec.headlineMethod()},
		"docs/reference/benchmarks.md": {
			"run":    rec.describe(),
			"peers":  rec.peerTable(slices.DeleteFunc(slices.Clone(page.rows), isTask), page.peers),
			"suites": strings.TrimPrefix(tasks+"\n"+rec.suiteTable(page.rows), "\n"),
			"own":    rec.ownTable(page.rows),
		},
	})
}

// spliceAll adds each page to files, with the new content of its sections.
func spliceAll(repository string, files map[string]string, pages map[string]map[string]string) (map[string]string, error) {
	for name, sections := range pages {
		path := filepath.Join(repository, name)
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("%w: run this program in internal/test/bench", err)
		}
		files[path] = string(data)
		for section, content := range sections {
			if files[path], err = splice(files[path], section, content); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return files, nil
}

// splice replaces the text between a section's markers.
func splice(page, section, content string) (string, error) {
	begin, end := "<!--peerbench:"+section+"-->", "<!--/peerbench:"+section+"-->"
	before, rest, _ := strings.Cut(page, begin)
	_, after, ok := strings.Cut(rest, end)
	if !ok {
		return "", fmt.Errorf("no section from %s to %s: restore the markers", begin, end)
	}
	return before + begin + "\n\n" + content + "\n" + end + after, nil
}

// replaceFile leaves the old content in place if it is interrupted.
func replaceFile(path, text string) error {
	if err := os.WriteFile(path+".new", []byte(text), 0o666); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
