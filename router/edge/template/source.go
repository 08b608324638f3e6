package template

import (
	"regexp"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"
)

// source is what the text of a template shows without a rendering.
type source struct {
	apps     map[string]bool // the literals that it passes to endpoints or services, or assigns to variables
	warnings []string        // probable mistakes, each with its line

	hasEndpoints bool // it calls endpoints; otherwise .Address is a column
	conditions   int  // number of if and with around the node that is visited
}

func survey(t *template.Template) source {
	s := source{apps: map[string]bool{}}
	for _, part := range t.Templates() {
		s.visit(part.Tree, part.Root)
	}
	if !s.hasEndpoints {
		s.warnings = nil
	}
	slices.Sort(s.warnings)
	return s
}

func (s *source) visit(tree *parse.Tree, nodes ...parse.Node) {
	for i, node := range nodes {
		switch n := node.(type) {
		case *parse.ListNode:
			if n != nil {
				s.visit(tree, n.Nodes...)
			}
		case *parse.IfNode:
			s.visitCondition(tree, &n.BranchNode)
		case *parse.RangeNode:
			s.visit(tree, n.Pipe, n.List, n.ElseList)
		case *parse.WithNode:
			s.visitCondition(tree, &n.BranchNode)
		case *parse.TemplateNode:
			s.visit(tree, n.Pipe)
		case *parse.ChainNode:
			s.visit(tree, n.Node)
		case *parse.ActionNode:
			if addsPort(nodes[i:]) {
				s.warn(tree, n, ".Address already includes the port: write {{.Address}} alone, or {{.IP}} before another port")
			}
			if s.conditions == 0 && i > 0 && isBareLabel(nodes[i-1], n) {
				s.warn(tree, n, `this expression prints nothing for a machine without the metadata key, so the proxy may reject the file: write {{or (.Meta KEY) "none"}}, or use {{with}}`)
			}
			s.visit(tree, n.Pipe)
		case *parse.PipeNode:
			if n != nil {
				s.visitPipe(tree, n)
			}
		}
	}
}

func (s *source) warn(tree *parse.Tree, at parse.Node, text string) {
	line, _ := tree.ErrorContext(at)
	s.warnings = append(s.warnings, line+": "+text)
}

func (s *source) visitCondition(tree *parse.Tree, n *parse.BranchNode) {
	s.conditions++
	s.visit(tree, n.Pipe, n.List, n.ElseList)
	s.conditions--
}

func (s *source) visitPipe(tree *parse.Tree, pipe *parse.PipeNode) {
	if name, ok := pipe.Cmds[0].Args[0].(*parse.StringNode); ok && len(pipe.Decl) > 0 && name.Text != "" { // as in $app := "web"
		s.apps[name.Text] = true
	}
	for i, command := range pipe.Cmds {
		s.visit(tree, command.Args...)
		function, ok := command.Args[0].(*parse.IdentifierNode)
		if !ok || function.Ident != "endpoints" && function.Ident != "services" {
			continue
		}
		s.hasEndpoints = s.hasEndpoints || function.Ident == "endpoints"
		var app parse.Node
		if len(command.Args) > 1 {
			app = command.Args[1]
		} else if i > 0 { // as in "web" | endpoints
			app = pipe.Cmds[i-1].Args[0]
		}
		if name, ok := app.(*parse.StringNode); ok {
			s.apps[name.Text] = true
		}
	}
}

var addressAndPort = regexp.MustCompile(`^\{\{(\$\w*)?\.Address\}\}:(\d|\{\{)|^\{\{printf "[^"]*%[sv]:%[dsv][^"]*" (\$\w*)?\.Address (\$\w*)?\.Port\}\}`)

// addsPort reports whether the nodes begin by printing an endpoint's address and another port.
func addsPort(nodes []parse.Node) bool {
	text := ""
	for _, n := range nodes[:min(3, len(nodes))] {
		text += n.String()
	}
	return addressAndPort.MatchString(text)
}

var label = regexp.MustCompile(`^\{\{(\$\w*)?\.Meta "[^"]*"\}\}$`)

// isBareLabel reports whether an action prints a value of metadata as a word of its own.
func isBareLabel(before parse.Node, action *parse.ActionNode) bool {
	return strings.HasSuffix(before.String(), " ") && label.MatchString(action.String())
}
