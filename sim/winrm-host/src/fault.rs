//! The SOAP faults of the service, with the error codes and messages of Windows.

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fault {
    /// The fault code (`s:Sender` or `s:Receiver`).
    pub(crate) side: &'static str,
    /// The fault subcode.
    pub(crate) kind: &'static str,
    /// The Windows error code.
    pub(crate) number: u32,
    /// The error message.
    pub(crate) text: String,
}

fn sender(kind: &'static str, number: u32, text: impl Into<String>) -> Fault {
    Fault {
        side: "s:Sender",
        kind,
        number,
        text: text.into(),
    }
}

fn receiver(kind: &'static str, number: u32, text: impl Into<String>) -> Fault {
    Fault {
        side: "s:Receiver",
        ..sender(kind, number, text)
    }
}

/// The `OperationTimeout` has elapsed.
pub(crate) fn timed_out() -> Fault {
    let text = "The WS-Management service cannot complete the operation within the time specified in OperationTimeout.  ";
    receiver("w:TimedOut", 2_150_858_793, text)
}

/// There is no such shell or command.
pub(crate) fn gone() -> Fault {
    let text = "The request for the Windows Remote Shell with ShellId or CommandId failed because the shell was not found \
                on the server. Possible causes are: the specified ShellId is incorrect or the shell no longer exists on \
                the server. Provide the correct ShellId or create a new shell and retry the operation. ";
    sender("w:InvalidSelectors", 2_150_858_843, text)
}

/// The message violates the XML schema.
pub(crate) fn schema(what: &str) -> Fault {
    let text = format!(
        "The SOAP XML in the message does not match the corresponding XML schema definition: {what}"
    );
    sender("w:SchemaValidationError", 2_150_858_817, text)
}

pub(crate) fn parameter() -> Fault {
    sender("w:InvalidParameter", 87, "The parameter is incorrect. ")
}

pub(crate) fn access() -> Fault {
    sender("w:AccessDenied", 5, "Access is denied. ")
}

/// The message is too large.
pub(crate) fn size(most: usize) -> Fault {
    let text = format!(
        "The WS-Management service cannot process the request because the SOAP packet is larger than {most} bytes, \
         the maximum envelope size of the server. "
    );
    sender("w:EncodingLimit", 2_150_858_889, text)
}

/// The user has reached `MaxShellsPerUser`.
pub(crate) fn shells(most: usize) -> Fault {
    let text = format!(
        "The WS-Management service cannot process the request. This user is allowed a maximum number of {most} \
         concurrent shells, which has been exceeded. Close existing shells or raise the quota for this user. "
    );
    receiver("w:QuotaLimit", 2_150_859_173, text)
}

/// The user has reached `MaxConcurrentOperationsPerUser`.
pub(crate) fn commands(most: usize) -> Fault {
    let text = format!(
        "The WS-Management service cannot process the request. This user is allowed a maximum number of {most} \
         concurrent operations, which has been exceeded. Close existing operations for this user, or raise the quota \
         for this user. "
    );
    receiver("w:QuotaLimit", 2_150_859_174, text)
}

/// The command has closed its input.
pub(crate) fn pipe() -> Fault {
    receiver(
        "w:InternalError",
        2_147_942_509,
        "The pipe has been ended. ",
    )
}
