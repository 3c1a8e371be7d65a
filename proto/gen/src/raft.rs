//! Generates the messages of the `raft` crate, as the build script of the published `raft-proto` does.

use protobuf::Message;
use protobuf::descriptor::FileDescriptorSet;
use protobuf_codegen::Customize;
use protox::prost::Message as _;
use std::error::Error;
use std::path::Path;

const FILE: &str = "eraftpb.proto";

/// Writes `eraftpb.rs` into `out`, from the folder `protos`.
pub fn generate(protos: &Path, out: &Path) -> Result<(), Box<dyn Error>> {
    // The file imports `rustproto.proto` for one option, which is set below.
    let text = std::fs::read_to_string(protos.join(FILE))?;
    let plain: Vec<&str> = text.lines().filter(|line| !line.contains("rustproto")).collect();
    std::fs::write(out.join(FILE), plain.join("\n"))?;
    let mut set = protox::compile([FILE], [out])?;
    std::fs::remove_file(out.join(FILE))?;
    set.file.iter_mut().for_each(|file| file.source_code_info = None);
    let set = FileDescriptorSet::parse_from_bytes(&set.encode_to_vec())?;
    let options = Customize { carllerche_bytes_for_bytes: Some(true), ..Customize::default() };
    for file in protobuf_codegen::r#gen(set.get_file(), &[FILE.to_owned()], &options) {
        let code: String = String::from_utf8(file.content)?.lines().map(refuse_unknown_variants).collect();
        std::fs::write(out.join(file.name), code)?;
    }
    Ok(())
}

/// Changes a line that reads an enum, so that an unknown variant is an error and not the default.
fn refuse_unknown_variants(line: &str) -> String {
    const LENIENT: &str = "::protobuf::rt::read_proto3_enum_with_unknown_fields_into(wire_type, is, &mut ";
    let Some((indent, rest)) = line.split_once(LENIENT) else { return format!("{line}\n") };
    let field = rest.split(',').next().unwrap_or_default();
    format!(
        "{indent}if wire_type == ::protobuf::wire_format::WireTypeVarint {{{field} = is.read_enum()?;}} \
         else {{return ::std::result::Result::Err(::protobuf::rt::unexpected_wire_type(wire_type));}}\n"
    )
}
