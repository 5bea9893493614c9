//! `--format` templates: the subset of Go's `text/template` that is commonly used with Docker.
//!
//! A template is parsed once, and then executed for each value. Error messages follow Go's.

mod evaluate;
mod parse;

use super::value::Value;

/// A template.
#[derive(Debug, Clone)]
pub struct Template {
    nodes: Vec<Node>,
}

/// A node of the syntax tree.
#[derive(Debug, Clone)]
enum Node {
    Text(String),
    Print(Pipeline),
    Set(String, Pipeline, Binding),
    If(Vec<(Pipeline, Vec<Node>)>, Vec<Node>),
    With(Pipeline, Vec<Node>, Vec<Node>),
    Range(Range),
}

/// `{{range $index, $value := pipeline}}…{{else}}…{{end}}`.
#[derive(Debug, Clone)]
struct Range {
    index: Option<String>,
    value: Option<String>,
    over: Pipeline,
    body: Vec<Node>,
    otherwise: Vec<Node>,
}

/// Whether a variable is declared (`:=`) or assigned (`=`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Binding {
    New,
    Old,
}

/// A chain of calls. Each receives the previous result as its last argument.
#[derive(Debug, Clone)]
struct Pipeline {
    calls: Vec<Vec<Term>>,
}

/// A function name or an operand in a call.
#[derive(Debug, Clone)]
enum Term {
    /// `.A.B`; no names for the dot itself.
    Field(Vec<String>),
    /// `$x.A`; an empty name for `$`.
    Variable(String, Vec<String>),
    Function(String),
    Literal(Value),
    /// `(…).A`.
    Group(Pipeline, Vec<String>),
}

/// The error to report for a missing field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Missing {
    /// As in a struct: an error that names the type.
    Type(&'static str),
    /// As in a struct whose embedded pointer of this name is nil.
    Nil(&'static str),
    /// As in a map: an error that names the key.
    Key,
}

impl Template {
    /// Parses a template.
    ///
    /// # Errors
    ///
    /// Returns the message that Docker prints after `template parsing error: `.
    pub fn parse(text: &str) -> Result<Self, String> {
        let nodes = parse::nodes(text).map_err(|problem| format!("template: :1: {problem}"))?;
        Ok(Self { nodes })
    }

    /// Executes the template for a value.
    ///
    /// # Errors
    ///
    /// Returns Docker's error message.
    pub fn execute(&self, value: &Value, missing: Missing) -> Result<String, String> {
        evaluate::run(&self.nodes, value, missing)
    }

    /// Returns the names of all fields that it mentions, like `Swarm.NodeID`.
    pub fn fields(&self) -> Vec<String> {
        let mut found = Vec::new();
        collect(&self.nodes, &mut found);
        found
    }
}

fn collect(nodes: &[Node], found: &mut Vec<String>) {
    let mut pipeline = |pipeline: &Pipeline| {
        for term in pipeline.calls.iter().flatten() {
            if let Term::Field(names) = term {
                found.push(names.join("."));
            }
        }
    };
    let mut inner: Vec<&[Node]> = Vec::new();
    for node in nodes {
        match node {
            Node::Text(_) => {}
            Node::Print(over) | Node::Set(_, over, _) => pipeline(over),
            Node::If(branches, otherwise) => {
                for (condition, body) in branches {
                    pipeline(condition);
                    inner.push(body);
                }
                inner.push(otherwise);
            }
            Node::With(over, body, otherwise) => {
                pipeline(over);
                inner.extend([body.as_slice(), otherwise]);
            }
            Node::Range(range) => {
                pipeline(&range.over);
                inner.extend([range.body.as_slice(), &range.otherwise]);
            }
        }
    }
    for nodes in inner {
        collect(nodes, found);
    }
}
