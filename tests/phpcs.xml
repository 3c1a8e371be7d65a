<?xml version="1.0"?>
<ruleset name="Plait">
    <description>PSR-12 with strict types, for the PHP of the site's presets, the examples, and the tests of sweeps and frameworks.</description>
    <file>../client/platform/site/presets</file>
    <file>examples</file>
    <file>it/sweep</file>
    <file>newest</file>
    <arg name="extensions" value="php"/>
    <rule ref="PSR12"/>
    <rule ref="Generic.PHP.RequireStrictTypes"/>
    <rule ref="Generic.PHP.Syntax"/>
    <rule ref="Generic.CodeAnalysis.UnusedFunctionParameter"/>
    <!-- WordPress is configured by constants, in scripts that also run it. -->
    <rule ref="PSR1.Files.SideEffects">
        <exclude-pattern>*/wordpress/*</exclude-pattern>
    </rule>
</ruleset>
